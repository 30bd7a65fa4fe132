package timeline

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

// holds derives the events of holds. The instances that they take out have events of their own.
func (d *deriver) holds(writes []state.Write[catalog.Hold]) {
	for _, w := range writes {
		h := rowOf(w)
		e := api.HistoryEvent{Kind: api.HistoryHold, Action: actionOf(w), Service: h.Selection.Service, Node: h.Selection.Node, Name: h.ID, Detail: h.Reason, By: d.by()}
		switch {
		case w.New == nil && slices.ContainsFunc(command.Parts(d.command), expiresHold):
			e.Action, e.Detail = api.ActionLifted, join(e.Detail, "its time ended")
		case w.New == nil:
			e.Action = api.ActionLifted
		case !h.Until.IsZero():
			e.Detail = join(e.Detail, "until "+h.Until.UTC().Format(time.RFC3339))
		}
		d.add(e)
	}
}

// compareHolds returns the writes that lead from the holds of one state to those of another.
func compareHolds(was, now *state.Snapshot) (writes []state.Write[catalog.Hold]) {
	former, _ := was.Holds()
	present, _ := now.Holds()
	unmatched := map[string]*catalog.Hold{}
	for _, h := range former {
		unmatched[h.ID] = h
	}
	for _, h := range present {
		if old := unmatched[h.ID]; old == nil || old.Reason != h.Reason || !old.Until.Equal(h.Until) {
			writes = append(writes, state.Write[catalog.Hold]{Old: old, New: h})
		}
		delete(unmatched, h.ID)
	}
	for _, h := range former {
		if unmatched[h.ID] != nil {
			writes = append(writes, state.Write[catalog.Hold]{Old: h})
		}
	}
	return writes
}

func expiresHold(c command.Command) bool {
	lift, is := c.(*command.LiftHold)
	return is && lift.Expired != 0
}
