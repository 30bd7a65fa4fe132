package overlay

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
)

const fileVersion = 1

// file is what a Keeper leaves for its next run. It is JSON after a checksum line.
type file struct {
	Version int
	Facts   []savedFact
}

type savedFact struct {
	Kind factKind
	ID   string
	Tag  string `json:",omitempty"`
}

// load reads what the last run remembered.
func (k *Keeper) load() {
	if k.cfg.File == "" {
		return
	}
	facts, err := readFacts(k.cfg.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		atomicfile.GiveUp(k.cfg.Logger, k.cfg.File, "recent deregistrations and removed tags; agents without a server may answer with them again", err)
	}
	for _, f := range facts {
		k.own.removals[f] = time.Time{}
	}
}

// saveTimePerInstance gives the least time between two writes. It grows with the file, so that saving costs the same
// share of time at any size.
const saveTimePerInstance = 5 * time.Millisecond

// save writes the file if its facts have changed, and reports whether they had. After an error it tries again with the
// next change.
func (k *Keeper) save() bool {
	if k.cfg.File == "" || !k.own.unsaved {
		return false
	}
	k.own.unsaved = false
	if err := writeFacts(k.cfg.File, k.own.remembered()); err != nil {
		k.cfg.Logger.Error("cannot save recent deregistrations and removed tags", "error", atomicfile.Explain(err))
	}
	return true
}

func readFacts(path string) ([]fact, error) {
	var f file
	if err := checkedjson.Read(path, &f); err != nil {
		return nil, err
	}
	if f.Version != fileVersion {
		return nil, fmt.Errorf("has version %d, this build knows %d", f.Version, fileVersion)
	}
	var facts []fact
	for _, s := range f.Facts {
		facts = append(facts, fact{s.Kind, s.ID, s.Tag})
	}
	return facts, nil
}

func writeFacts(path string, facts []fact) error {
	f := file{Version: fileVersion}
	for _, s := range facts {
		f.Facts = append(f.Facts, savedFact{s.kind, s.id, s.tag})
	}
	data, err := checkedjson.Encode(f)
	if err != nil {
		return err
	}
	return atomicfile.ReplaceUnsynced(path, data)
}
