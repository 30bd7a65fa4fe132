package stats

// The watches whose handlers have failed in their last run. Each list has a numbered sentence for each watch.
const (
	// RepeatableHandlers run again at the next reload or restart.
	RepeatableHandlers List = "watches.failed until reload "
	// FinalHandlers run again only for the next change, because they watch keys or events.
	FinalHandlers List = "watches.failed until change "
)
