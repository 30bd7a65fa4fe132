package config

import "muster/catalog"

// maxLevel refuses a limit below the lowest level at which this release serves. The cluster would rise above that limit,
// and the operator would lose the rollback that the setting is meant to keep.
func (b *builder) maxLevel() {
	if limit := b.cfg.MaxLevel; limit > 0 && limit < catalog.MinLevel {
		b.problem("max_level", "%d is too low, because this release needs level %d: write %[2]d, or delete the key. "+
			"A release of level %[1]d can then no longer read the data", limit, catalog.MinLevel)
	}
}
