package maxlevel

import (
	"fmt"
	"slices"

	"muster/catalog"
)

// Start describes a server that is about to start.
type Start struct {
	Dir            string // the data directory
	Level          int    // of the data in it; 0 if that is not known
	Setting        int    // max_level; 0 if the files lack it
	FormerSettings bool   // it would run with its last accepted settings, because its files are wrong
}

// Check returns an error if the operator wants, or may want, the server to stay below [catalog.MinLevel]. The first leader
// raises the level whatever the limit is, so the start would take away the rollback that the operator has asked for.
func (s Start) Check() error {
	if s.Level >= catalog.MinLevel {
		return nil
	}
	if s.FormerSettings && s.Level > 0 {
		return fmt.Errorf("this release raises the data from level %d to %d, which cannot be undone, "+
			"and the wrong config files may hide a max_level: correct them first", s.Level, catalog.MinLevel)
	}

	marks, err := marksIn(s.Dir)
	if err != nil {
		return err
	}

	limit := s.Setting
	if limit == 0 && len(marks) > 0 {
		limit = slices.Max(marks)
	}
	if limit == 0 || limit >= catalog.MinLevel {
		return nil
	}

	return fmt.Errorf("this server remembers a max_level of %d, which is too low for this release. When you need no rollback, "+
		"set max_level to %d on all servers, because deleting the key is not enough. "+
		"If the servers run, reload them, and wait until the level has risen", limit, catalog.MinLevel)
}
