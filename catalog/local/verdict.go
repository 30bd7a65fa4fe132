package local

import (
	"strings"
	"time"
	"unicode/utf8"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

// checkState is what is known about a check beyond its definition. Values are never
// modified, only replaced.
type checkState struct {
	check         *check
	print         string         // fingerprint of the definition
	row           *catalog.Check // the definition and the verdict
	seen          time.Time      // when the verdict that set the status was seen; zero: there was none yet
	since         time.Time      // when the definition was registered or read back
	criticalSince time.Time      // zero: it is not critical
	reported      bool           // there was a verdict, even if it changed nothing
	resumed       time.Time      // when the status was taken over from the former process; zero: it was not
	history       []catalog.Transition
}

// notRun says why a check is critical without having been run.
func notRun(c *check) string {
	if c.def.Foreign != nil {
		return "not run: " + c.def.Foreign.Why
	}
	if c.from == fromHTTP {
		return "not run: script checks registered over HTTP are switched off on this agent"
	}
	return "not run: script checks are switched off until this agent is restarted with enable_local_script_checks"
}

// become returns the state of a check that was (re)registered as c. A check keeps its status, output
// and history while its id and its service stay, whatever else changes. old is nil for a new check.
func (old *checkState) become(c *check, mayRun bool, row catalog.Check, now time.Time) *checkState {
	if old != nil && old.check.def.ServiceID != c.def.ServiceID {
		old = nil // the status was that of another service
	}
	st := checkState{since: now}
	row.Status = c.def.InitialStatus()
	if old != nil {
		st, row.Status, row.Output = *old, old.row.Status, old.row.Output
	}
	st.check, st.row = c, &row
	if old == nil || old.check != c {
		st.print = restartstate.Fingerprint(c.def)
	}
	if row.Status == catalog.Critical && (old == nil || old.print != st.print) {
		st.criticalSince = now // an edit gets the full deregister_critical_service_after to take effect
	}
	if mayRun {
		return &st
	}
	if old == nil {
		row.Status, row.Output, st.criticalSince = catalog.Critical, notRun(c), now
		return &st
	}
	return st.verdict(catalog.Critical, notRun(c), now)
}

// verdict returns the state after a report.
func (old *checkState) verdict(status catalog.Status, output string, seen time.Time) *checkState {
	row := *old.row
	st := *old
	st.row, st.reported = &row, true
	if row.Status != status {
		st.seen, st.criticalSince = seen, time.Time{}
		st.history = catalog.AppendTransition(old.history, seen, row.Status, status, output)
		if status == catalog.Critical {
			st.criticalSince = seen
		}
	}
	row.Status, row.Output = status, output
	return &st
}

// Report records a verdict on a check that was seen at the given time. Output
// beyond the definition's limit is cut. An id that is not registered is NotFound,
// a check that is not probed (maintenance) or an unknown status is Invalid.
func (s *Store) Report(checkID string, status catalog.Status, output string, seen time.Time) error {
	if !status.Valid() {
		return catalog.Errorf(catalog.Invalid, "check %q: status %q is not one of passing, warning, critical", checkID, status)
	}
	s.mu.Lock()
	old := s.states[checkID]
	if old == nil {
		s.mu.Unlock()
		return unknownCheck(checkID)
	}
	if old.check.def.Kind() == catalog.KindNone {
		s.mu.Unlock()
		return catalog.Errorf(catalog.Invalid, "check %q is not probed, so it takes no verdict", checkID)
	}
	st := old.verdict(status, capOutput(output, old.check.def.OutputMaxSize), seen)
	s.states[checkID] = st
	turned := st.row.Status != old.row.Status
	if turned || st.row.Output != old.row.Output {
		s.memory.keep(st, turned)
	}
	s.mu.Unlock()

	if turned || st.row.Output != old.row.Output || !old.reported {
		s.changed.fire()
	}
	switch {
	case turned && old.fails(status, seen):
		s.urgent.fire()
	case turned || s.cfg.UpdateInterval == 0 && st.row.Output != old.row.Output:
		s.news.fire()
	}
	return nil
}

// fails reports whether a verdict is bad news of a check that does not flap.
func (old *checkState) fails(status catalog.Status, seen time.Time) bool {
	const before = 2 // the last turn may have been its start
	calm := len(old.history) < before || seen.Sub(old.history[len(old.history)-before].At) >= restless
	return calm && worse(status, old.row.Status)
}

// capOutput cuts output to limit bytes (0 or too much: catalog.MaxCheckOutput)
// without splitting a character, and makes it valid UTF-8, which JSON needs.
func capOutput(output string, limit int) string {
	if limit <= 0 || limit > catalog.MaxCheckOutput {
		limit = catalog.MaxCheckOutput
	}
	// A bad byte becomes three, and only what is kept is worth mending.
	if len(output) > limit+utf8.UTFMax {
		output = output[:limit+utf8.UTFMax]
	}
	output = strings.ToValidUTF8(output, "\uFFFD")
	if len(output) <= limit {
		return output
	}
	for limit > 0 && !utf8.RuneStart(output[limit]) {
		limit--
	}
	return output[:limit]
}

// Clients of Consul tell these two by how they begin.

func unknownCheck(id string) error {
	return catalog.Errorf(catalog.NotFound, "Unknown check ID %q: this agent has none by that id; a check's name is not its id", id)
}

func unknownService(id string) error {
	return catalog.Errorf(catalog.NotFound, "Unknown service ID %q: this agent has none by that id; a service's name is not its id", id)
}
