package health

import "muster/catalog"

// fromTexts translates a check serfHealth that was written below [catalog.LevelHealth]. Such rows are in old logs
// and snapshots. No other function interprets their texts.
func fromTexts(c *catalog.Check) catalog.Condition {
	switch noServer := c.Output == noServerOutput; {
	case noServer && c.Notes == "":
		return Unheard
	case noServer && c.Notes == nodeChecks[LostLock].Notes:
		return LostLock
	case noServer:
		return Announcing
	case c.Status != catalog.Critical:
		return Alive
	case c.Output == nodeChecks[Unsynced].Output:
		return Unsynced
	}
	return Dead
}
