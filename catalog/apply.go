package catalog

import "fmt"

// LogEntry is one entry of the raft log.
type LogEntry struct {
	Index   uint64
	Command Command // nil for an entry without a command
}

// ApplyResult is the outcome of one log entry.
type ApplyResult struct {
	Result Result
	// Err goes to the command's sender. After an error only the state's index has changed.
	Err error
}

// Apply applies the command at a raft index. See [ApplyResult] for the error.
func (s *State) Apply(index uint64, c Command) (Result, error) {
	a := s.ApplyAll([]LogEntry{{index, c}})[0]
	return a.Result, a.Err
}

// ApplyAll applies entries in order. The effect equals applying them one by one, but readers see all or none. One batch
// copies the upper tree nodes once instead of once per entry. The state keeps the commands, so the caller must not
// modify them afterwards.
func (s *State) ApplyAll(steps []LogEntry) []ApplyResult {
	if len(steps) == 0 {
		return nil
	}
	out := make([]ApplyResult, len(steps))
	t := s.begin()
	var changes []*Change
	zones := s.zones.begin(s.current.Load())
	for i, step := range steps {
		if step.Command == nil {
			s.recordDigest(t.tables, step.Index, false)
			continue
		}
		// Commands validate before they write, so a failed one leaves nothing to undo.
		t.index, t.feed, t.aggregated = step.Index, t.feed[:0], nil
		out[i].Result, out[i].Err = t.run(step.Command)
		zones.afterEntry(t)
		s.recordDigest(t.tables, step.Index, false)
		if c := newChange(step.Index, t.feed); c != nil {
			c.aggregated = t.aggregated
			c.split(t.feed)
			changes = append(changes, c)
		}
	}
	s.publish(t.tables, steps[len(steps)-1].Index, func() { s.watches.notify(t.batch, t.touched) })
	s.advanceTo(steps[len(steps)-1].Index, changes)
	zones.end()
	return out
}

// run applies a command, and queues it for the [ChangeLog] if followers need it.
func (t *tx) run(c Command) (Result, error) {
	res, err := dispatch(t, c)
	if err != nil {
		return res, err
	}
	switch c := c.(type) {
	case *Register:
		t.feed = append(t.feed, t.stored(c))
	case *Deregister, *SetStatus, *SetLineage, *UpdateCoordinates, *Observe, *AdvanceTransitions, *LiftBrake, *FireEvent:
		t.feed = append(t.feed, c)
	}
	return res, nil
}

// dispatch calls the function that applies a command. Each of them validates first and writes afterwards, so a failed
// command has changed nothing and its batch can continue.
func dispatch(t *tx, c Command) (Result, error) {
	switch c := c.(type) {
	case *Batch:
		return applyBatch(t, c)
	case *ChangeACL:
		return applyChangeACL(t, c)
	case *ChangeRecords:
		return applyChangeRecords(t, c)
	case *CreateSession:
		return applyCreateSession(t, c)
	case *DeleteKey:
		return applyDeleteKey(t, c)
	case *DeletePreparedQuery:
		return applyDeletePreparedQuery(t, c)
	case *DeleteTSIGKey:
		return applyDeleteTSIGKey(t, c)
	case *Deregister:
		return applyDeregister(t, c)
	case *DestroySession:
		return applyDestroySession(t, c)
	case *DropRecords:
		return applyDropRecords(t, c)
	case *EndDelays:
		return applyEndDelays(t, c)
	case *FireEvent:
		return applyFireEvent(t, c)
	case *LiftBrake:
		return applyLiftBrake(t, c)
	case *Observe:
		return applyObserve(t, c)
	case *Once:
		return applyOnce(t, c)
	case *RaiseSerial:
		return applyRaiseSerial(t, c)
	case *Register:
		return applyRegister(t, c)
	case *SetAutopilot:
		return applySetAutopilot(t, c)
	case *SetDatacenters:
		return applySetDatacenters(t, c)
	case *SetFailover:
		return applySetFailover(t, c)
	case *SetKey:
		return applySetKey(t, c)
	case *SetLevel:
		return applySetLevel(t, c)
	case *SetLineage:
		return applySetLineage(t, c)
	case *SetPreparedQuery:
		return applySetPreparedQuery(t, c)
	case *SetStatus:
		return applySetStatus(t, c)
	case *SetTSIGKey:
		return applySetTSIGKey(t, c)
	case *SetZone:
		return applySetZone(t, c)
	case *SetZoneKeys:
		return applySetZoneKeys(t, c)
	case *AdvanceTransitions:
		return applyAdvanceTransitions(t, c)
	case *Txn:
		return applyTxn(t, c)
	case *UpdateCoordinates:
		return applyUpdateCoordinates(t, c)
	}
	// Skipping a command would make this state differ from the others.
	panic(fmt.Sprintf("state: no function applies commands of type %T", c))
}
