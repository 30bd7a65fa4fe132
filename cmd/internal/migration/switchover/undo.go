package switchover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"muster/cmd/internal/config"
)

// Undo gives the ports back to Consul, and returns muster to the state in which Apply found it.
func (s *Switch) Undo(ctx context.Context) error {
	unlock, err := s.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	stage, rec, err := s.progress()
	if err != nil {
		return err
	}

	switch stage {
	case onConsul:
		s.say("This host has not moved, so there is nothing to undo.")
		return s.unmark(ctx) // a power cut may have ended a move before it wrote its record
	case movedByHand:
		return errors.New(`this host was moved by hand. Follow "Give the ports back by hand" in the manual (reference/adoption.md)`)
	}

	if err := s.requireSparePorts(rec); err != nil {
		return err
	}
	return s.runJob(ctx, job{Options: s.Options, Undo: true})
}

// requireSparePorts fails if somebody has given muster Consul's ports in another file since the move. Both agents would
// then compete for them at each boot. A configuration with mistakes is no reason to keep Consul off.
func (s *Switch) requireSparePorts(rec *record) error {
	user, err := config.UserOf(s.path(config.PackageDataDir))
	if err != nil {
		return err
	}

	var cfg config.Config
	flags := s.agentFlags()
	err = runAs(user, func() (err error) {
		cfg, err = flags.Load(config.ReadFiles(flags.Paths).Without(s.path(decidingFile)))
		return err
	})
	if err != nil {
		s.say("Note: muster's configuration has a mistake, so its agent may not start on the spare ports. Run muster validate.")
		return nil
	}

	for _, taken := range []struct {
		key, addr string
		port      int
	}{{"ports.http", rec.ConsulAddr, cfg.Ports.HTTP}, {"ports.dns", rec.Before.DNSServer, cfg.Ports.DNS}} {
		if strings.HasSuffix(taken.addr, fmt.Sprintf(":%d", taken.port)) {
			return fmt.Errorf("without %s, muster would keep port %d, which Consul needs: set %s to a spare port in another file",
				decidingFile, taken.port, taken.key)
		}
	}
	return nil
}

// undo is the job of Undo. If Consul does not work, muster gets the ports again, so that the host has an agent.
func (s *Switch) undo(ctx context.Context) error {
	stage, rec, err := s.progress()
	if err != nil || rec == nil {
		return err
	}

	var deciding file
	if stage != leftOver {
		deciding, err = readRegular(os.OpenFile, s.path(decidingFile))
		if err != nil {
			return err
		}
	}

	// While Consul runs, it has the newer registrations, and muster's are of no interest.
	var muster *registrations
	if stage != leftOver {
		muster = s.readMuster(ctx, rec)
	}
	expected := rec.Before.registrations
	if muster != nil {
		expected = *muster
	}

	err = s.giveBack(ctx, rec, muster, expected)
	if !errors.Is(err, errNoConsul) || stage != moved {
		return err
	}

	s.say("Consul does not work, so muster gets the ports again.")
	if again := s.returnToMuster(ctx, rec, deciding.Text); again != nil {
		return errors.Join(err, again)
	}
	return err
}

func (s *Switch) returnToMuster(ctx context.Context, rec *record, deciding []byte) error {
	if err := s.prepareKill(ctx, rec.Unit); err != nil {
		return err
	}

	// A Consul that fails at each start may be waiting for the next one, and has no process to kill. Without a leader, a
	// running one cannot deregister anything.
	if err := s.kill(ctx, rec.Unit); err != nil {
		if err := s.systemctl(ctx, "stop", "--", rec.Unit); err != nil {
			return err
		}
	}

	if err := s.givePortsToMuster(ctx, deciding, len(rec.Before.Services)); err != nil {
		return err
	}
	return s.endKill(ctx, rec.Unit)
}
