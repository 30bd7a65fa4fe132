package switchover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"muster/catalog/local"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/parallel"
	"muster/catalog/source/consul"
	"muster/cmd/internal/config"
)

// Apply replaces Consul's agent if the plan finds no problem. Consul runs again if anything is worse afterwards.
func (s *Switch) Apply(ctx context.Context) error {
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
	case moved, movedByHand:
		s.say("This host has already moved to muster.")
		return nil
	case unverified:
		return s.resume(ctx, rec)
	case leftOver:
		s.say("An earlier switch was interrupted while Consul had the ports. Cleaning up first.")
		if err := s.runJob(ctx, job{Options: s.Options, Undo: true}); err != nil {
			return err
		}
	}

	checksTook, err := s.plan(ctx)
	if err != nil {
		return err
	}

	j := job{Options: s.Options}
	j.Wait += checksTook
	return s.runJob(ctx, j)
}

// move is the job of Apply. After an error, [Switch.Settle] puts Consul back.
func (s *Switch) move(ctx context.Context) error {
	// This can take a while, and programs go on deploying meanwhile. So the host is read afterwards.
	if err := s.mark(ctx); err != nil {
		return err
	}

	h, err := s.inspect(ctx)
	if err != nil {
		return err
	}
	defer h.close()

	rec, err := s.newRecord(ctx, h)
	if err != nil {
		return err
	}
	if err := s.writeRecord(rec); err != nil {
		return err
	}

	// Everything that takes time comes before the ports close.
	s.say("Replacing Consul's agent.")
	if err := s.prepareKill(ctx, rec.Unit); err != nil {
		return err
	}
	if err := s.systemctl(ctx, "stop", musterUnit); err != nil {
		return err
	}
	if err := s.copyServiceFiles(h); err != nil {
		return err
	}

	// Only a Consul that has ended no longer changes its data.
	killed := time.Now()
	if err := s.kill(ctx, rec.Unit); err != nil {
		return err
	}
	if err := h.copyData(s.path(dataCopy)); err != nil {
		return err
	}
	if err := s.givePortsToMuster(ctx, h.decidingText(s.path(dataCopy)), len(rec.Before.Services)); err != nil {
		return err
	}
	s.say("muster has started %v after Consul was stopped. Comparing it with Consul.", time.Since(killed).Round(10*time.Millisecond))

	if err := s.verify(ctx, rec); err != nil {
		return err
	}
	if took := time.Since(killed); took > consul.SwitchGrace {
		s.say("Note: the move has taken %v, and the sync waits only for %v, so some services may have been out of DNS.",
			took.Round(time.Second), consul.SwitchGrace)
	}
	return s.finish(ctx, rec)
}

func (s *Switch) newRecord(ctx context.Context, h *host) (*record, error) {
	rec := &record{Version: recordVersion, Unit: h.consul.unit.id, ConsulAddr: h.consul.addr}
	for _, f := range h.serviceFiles {
		rec.Copies = append(rec.Copies, copiedFile{From: f.Path, To: s.placeOfCopy(f), SHA256: hashOf(f.Text)})
	}

	err := runAs(h.muster.user, func() (err error) {
		rec.OwnFiles, err = local.SavedFiles(s.registrationsDir())
		return err
	})
	if err != nil {
		return nil, err
	}

	rec.Before, err = s.readBaseline(ctx, h)
	return rec, err
}

// copyServiceFiles writes the copies at the same time, because a host may have a file for each of thousands of services.
func (s *Switch) copyServiceFiles(h *host) error {
	errs := parallel.Map(len(h.serviceFiles), atomicfile.AtOnce, func(i int) error {
		f := h.serviceFiles[i]
		return atomicfile.Share(s.placeOfCopy(f), f.Text, h.muster.user.Group())
	})
	return cmp.Or(errs...)
}

func (s *Switch) registrationsDir() string {
	return filepath.Join(s.path(config.PackageDataDir), "local")
}

// A start that adopts thousands of services can take long on a busy host, and going back would take longer still. So each
// service adds to the time that the start may take.
const (
	startTimePerService = 20 * time.Millisecond
	maxStartTime        = 3 * time.Minute
)

// givePortsToMuster takes the deciding step. Consul must not run.
func (s *Switch) givePortsToMuster(ctx context.Context, deciding []byte, services int) error {
	if err := atomicfile.Publish(s.path(decidingFile), deciding); err != nil {
		return err
	}

	// This is no plain start, because a query to muster-dns.socket may have started the agent on the spare ports again.
	limit := min(unitTimeout+time.Duration(services)*startTimePerService, maxStartTime)
	if _, err := s.askSystemdWithin(ctx, limit, "restart", musterUnit); err != nil {
		return fmt.Errorf("muster does not start, and journalctl -u muster says why: %w", err)
	}
	return nil
}

// finish ends a move that was verified.
func (s *Switch) finish(ctx context.Context, rec *record) error {
	if err := s.unmark(ctx); err != nil {
		return err
	}
	if err := s.endKill(ctx, rec.Unit); err != nil {
		return err
	}
	if err := s.emptyDataCopy(); err != nil {
		return err
	}

	rec.Verified = true
	if err := s.writeRecord(rec); err != nil {
		return err
	}

	s.say("muster has taken Consul's place. From now on, this host's service files belong in %s.", config.PackageConfigDir)
	return nil
}

// emptyDataCopy deletes the copy of Consul's data, and leaves that of an agent without registrations. The deciding file
// still names the directory, so an agent that has lost its own data directory adopts again, and would not start without it.
func (s *Switch) emptyDataCopy() error {
	dir := s.path(dataCopy)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}

	if err := errors.Join(makeOpenDir(dir), makeOpenDir(filepath.Join(dir, "services")), atomicfile.SyncDir(dir)); err != nil {
		return err
	}
	return atomicfile.SyncDir(s.path(stateDir))
}

// resume ends a move that a power cut has interrupted after the deciding step.
//
// It does not go back by itself. muster may have run for days, so a difference may well be a deployment, and Consul would
// come back with outdated registrations.
func (s *Switch) resume(ctx context.Context, rec *record) error {
	s.say("An earlier move was interrupted after muster got the ports. Comparing muster with what Consul had.")
	if err := s.unmark(ctx); err != nil {
		return err
	}

	verifyErr := s.verify(ctx, rec)
	if verifyErr == nil {
		return s.finish(ctx, rec)
	}

	adopted, err := config.HasAdopted(s.path(config.PackageDataDir))
	if adopted {
		err = s.emptyDataCopy()
	}
	return errors.Join(fmt.Errorf(`%w. Fix or accept the problems and run apply again, or go back with "muster consul switch undo"`, verifyErr), err)
}
