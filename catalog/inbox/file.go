package inbox

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
	"muster/catalog/pkg/wait"
)

// file is the content of Config.File. Handlers need not wait for it: without a saved decision, the agent finds the
// same one again, or leaves the event out.
type file struct {
	Version int
	Events  decisions
}

const (
	fileVersion = 1

	savePause  = time.Second // between two saves
	retryPause = time.Minute // after a failed one
)

// load returns the saved decisions, or none.
func load(cfg Config) decisions {
	if cfg.File == "" {
		return nil
	}

	var saved file
	err := checkedjson.Read(cfg.File, &saved)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && saved.Version != fileVersion {
		err = fmt.Errorf("it has version %d, and this release reads version %d", saved.Version, fileVersion)
	}
	if err != nil {
		atomicfile.GiveUp(cfg.Logger, cfg.File, "past events for instances that have changed since", err)
		return nil
	}
	return saved.Events
}

// Run saves the decisions after each change, and once more when ctx ends.
func (in *Inbox) Run(ctx context.Context) {
	for {
		last := ctx.Err() != nil
		decided, changed := in.refresh()
		err := in.save(decided)
		if err != nil {
			in.cfg.Logger.Error("list of this agent's events cannot be saved", "file", in.cfg.File, "error", err)
		}

		switch {
		case last:
			return
		case err != nil:
			_ = wait.Sleep(ctx, retryPause)
			continue
		}

		_ = wait.Sleep(ctx, savePause)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (in *Inbox) save(decided decisions) error {
	if in.cfg.File == "" || maps.Equal(decided, in.saved) {
		return nil
	}
	if err := checkedjson.Write(in.cfg.File, file{Version: fileVersion, Events: decided}); err != nil {
		return err
	}

	in.saved = decided
	return nil
}
