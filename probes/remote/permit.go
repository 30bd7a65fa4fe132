package remote

import (
	"slices"

	"muster/catalog/command"
	"muster/catalog/state"
)

// permit returns an error if the servers would refuse a command, and keeps the first such error for the log.
func (o *Observer) permit(snap *state.Snapshot, c command.Command) error {
	if o.cfg.Permit == nil {
		return nil
	}
	err := o.cfg.Permit(snap, c)
	if o.refusal == nil {
		o.refusal = err
	}
	return err
}

// permitted removes the commands that the servers would refuse, because one of them would fail the whole batch.
func (o *Observer) permitted(snap *state.Snapshot, commands []command.Command) []command.Command {
	return slices.DeleteFunc(commands, func(c command.Command) bool { return o.permit(snap, c) != nil })
}

// logRefusal warns when refusals begin. Call it at the end of each sync.
func (o *Observer) logRefusal() {
	if o.refusal != nil && !o.refused {
		o.cfg.Logger.Warn("the agent's token lacks a permission for external probes; some results are not recorded", "error", o.refusal)
	}
	o.refusal, o.refused = nil, o.refusal != nil
}
