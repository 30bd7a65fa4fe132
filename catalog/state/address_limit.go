package state

import (
	"muster/catalog"
	"muster/catalog/command"
)

// withStorableLimit returns a command without an address limit that the current level does not know. Older servers drop
// it when they decode it. A follower stores what its server stored.
func (t *tx) withStorableLimit(cmd command.Command) command.Command {
	c, is := cmd.(*command.Register)
	if !is || c.Instance == nil || c.Instance.AddressLimit() == 0 || t.follower || t.level >= catalog.LevelAddresses {
		return cmd
	}
	plain := *c
	plain.Instance = c.Instance.WithoutAddressLimit()
	return &plain
}

// setAddressLimit stores an instance that differs from the old one at most in its address limit. It moves no index,
// because followers of older releases see no change and must keep the same indexes.
func (t *tx) setAddressLimit(old, i *catalog.Instance) {
	if old.AddressLimit() == i.AddressLimit() {
		return
	}
	i.CreateIndex, i.ModifyIndex = old.CreateIndex, old.ModifyIndex
	put(t, &t.instances, i)
	t.notify(watchResource(resNode(i.Node)))
	t.notify(watchResource(resService(i.Name)))
}

// hashAddressLimit hashes a row's address limit apart from the row, for the followers that know it. So a follower notices
// a limit that it dropped before its upgrade. It returns 0 if there is none.
func (h *hasher) hashAddressLimit(row any) uint64 {
	i, is := row.(*catalog.Instance)
	if !is || i.AddressLimit() == 0 {
		return 0
	}
	return h.binary(recordInstance, i.Node+"\x00"+i.ID, uint64(i.AddressLimit()))
}
