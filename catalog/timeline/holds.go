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
		h := w.Row()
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

func expiresHold(c command.Command) bool {
	lift, is := c.(*command.LiftHold)
	return is && lift.Expired != 0
}
