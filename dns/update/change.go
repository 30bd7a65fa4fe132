package update

import (
	"github.com/miekg/dns"

	"muster/catalog/command"
	"muster/catalog/dynamic"
)

// change returns the command that turns the records before the update into those after it.
func (u *update) change() (*command.ChangeRecords, *Refusal) {
	c := &command.ChangeRecords{Basis: u.rows.RecordsIndex(), Key: u.key.Name, KeyIndex: u.key.ModifyIndex}
	for _, n := range u.names {
		was := map[string]*dynamic.Record{}
		for _, r := range u.before[n] {
			was[idOf(r)] = r
		}
		for _, r := range u.after[n] {
			old := was[idOf(r)]
			delete(was, idOf(r))
			if old == nil || old.TTL != r.TTL || old.Key != r.Key || old.Lifetime != r.Lifetime || r.Lifetime > 0 && !old.Written.Equal(r.Written) {
				c.Put = append(c.Put, *r)
			}
		}
		for _, r := range u.before[n] { // not the map, whose order is random
			if was[idOf(r)] != nil {
				c.Remove = append(c.Remove, r.ID)
			}
		}
	}
	switch changes := len(c.Put) + len(c.Remove); {
	case changes == 0:
		return nil, nil
	case changes > dynamic.MaxChanges:
		return nil, refuse(dns.RcodeRefused, "the update changes %d records, the limit is %d", changes, dynamic.MaxChanges)
	}
	return c, nil
}

func idOf(r *dynamic.Record) string {
	return string([]byte{byte(r.Type >> 8), byte(r.Type)}) + string(r.Data)
}
