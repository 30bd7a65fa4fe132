package switchover

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"muster/catalog/local"
	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/config"
)

// giveBack takes a host back to Consul from any point of a move. Each step may be repeated.
//
// muster is what that agent has last had, or nil. expected says which of Consul's checks should pass.
func (s *Switch) giveBack(ctx context.Context, rec *record, muster *registrations, expected registrations) error {
	// Consul should not wait for a muster that may not start. But a full disk, which may be why the move has failed, must
	// not leave the host without an agent.
	if err := s.writeDropIn(guardFile(rec.Unit), conditionText); err != nil {
		s.say("Note: %v.", err)
	}
	if err := s.endKill(ctx, rec.Unit); err != nil {
		return err
	}
	if err := s.givePortsToConsul(ctx, rec); err != nil {
		return err
	}

	consul, err := s.System.Connect(rec.ConsulAddr, rec.Unit, s.ConsulToken)
	if err != nil {
		return err
	}
	defer consul.Close()

	if err := s.awaitConsul(ctx, consul, rec, expected); err != nil {
		return err
	}
	if muster != nil {
		s.listChanges(ctx, consul, *muster)
	} else if rec.Verified {
		s.say("Left for you: muster's agent could not be asked what has changed since the move. " +
			"Repeat in Consul all registrations, deregistrations and maintenance since then.")
	}

	// muster's registrations would go out of date, and hide the host's instances in Consul.
	if err := s.systemctl(ctx, "stop", musterUnit); err != nil {
		return err
	}
	dropErr := errors.Join(s.dropAdopted(rec), s.removeCopies(rec), atomicfile.Remove(s.path(markFile)))
	startErr := s.systemctl(ctx, "restart", musterUnit)
	if dropErr != nil {
		return fmt.Errorf("muster still has what it took from Consul. Correct this, and run undo again: %w", dropErr)
	}

	if err := s.removeDropIn(guardFile(rec.Unit)); err != nil {
		return err
	}
	if err := errors.Join(s.systemctl(ctx, "daemon-reload"), s.removeRecord()); err != nil {
		return err
	}

	if startErr != nil {
		return fmt.Errorf("muster does not start on the spare ports, although Consul runs again: %w", startErr)
	}
	s.say("Consul runs again, and muster is back on the spare ports.")
	return nil
}

func (s *Switch) givePortsToConsul(ctx context.Context, rec *record) error {
	decided, err := exists(s.path(decidingFile))
	if err != nil {
		return err
	}
	if decided {
		if err := s.systemctl(ctx, "stop", musterUnit); err != nil {
			return err
		}
		if err := atomicfile.Remove(s.path(decidingFile)); err != nil {
			return err
		}
	}

	// A muster that has not adopted yet no longer will, and one that has needs no copy. Both agents may need the space.
	emptyErr := s.emptyDataCopy()

	// Consul's unit may count as started only once it has joined its cluster. Each agent is judged later by its answers.
	if err := s.systemctl(ctx, "start", "--no-block", "--", rec.Unit); err != nil {
		s.say("Note: %v.", err)
	}
	if err := s.systemctl(ctx, "start", "--no-block", musterUnit); err != nil {
		s.say("Note: %v.", err)
	}
	return emptyErr
}

// dropAdopted deletes what the stopped agent has saved since the move. It acts as muster's user, who could have replaced
// any of these directories with a link.
func (s *Switch) dropAdopted(rec *record) error {
	dataDir := s.path(config.PackageDataDir)
	user, err := config.UserOf(dataDir)
	if err != nil {
		return err
	}

	return runAs(user, func() error {
		paths, err := local.SavedFiles(s.registrationsDir())
		if err != nil {
			return err
		}

		adopted := slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(rec.OwnFiles, path) })
		if err := atomicfile.RemoveEach(adopted); err != nil {
			return err
		}

		// This file goes last. Without it, a later move would adopt on top of what is left here.
		return atomicfile.Remove(filepath.Join(dataDir, config.AdoptedFile))
	})
}

// removeCopies deletes the copies of Consul's service files, unless one has become the only place of a definition.
func (s *Switch) removeCopies(rec *record) error {
	var unchanged []string
	for _, c := range rec.Copies {
		f, err := readRegular(os.OpenFile, c.To)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		hasOriginal, err := exists(c.From)
		if err != nil {
			return err
		}

		if hashOf(f.Text) != c.SHA256 || !hasOriginal {
			s.say("Left for you: %s stays, because it was edited or its original is gone. Move it to %s, and reload both agents.", c.To, c.From)
			continue
		}
		unchanged = append(unchanged, c.To)
	}
	return atomicfile.RemoveEach(unchanged)
}
