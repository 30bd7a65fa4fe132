package httpapi

import (
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

// ShapeDNSRecord returns a record for clients. Text says what type it has, and its data as zone files have them.
func ShapeDNSRecord(r *dynamic.Record, text func(*dynamic.Record) (rtype, data string)) api.DNSRecord {
	out := api.DNSRecord{
		Name: r.Owner.String(), TTL: r.TTL, Key: r.Key, Written: r.Written, CreateIndex: r.CreateIndex, ModifyIndex: r.ModifyIndex,
	}
	out.Type, out.Data = text(r)
	if r.Lifetime > 0 {
		ends := r.Ends()
		out.Ends = &ends
	}
	return out
}

// recordsWanted returns the records that ?key, ?name and ?type mean; a name stands for those below it, too, if it begins with "*.".
func (s *Server) recordsWanted(r *request, snap *state.Snapshot) ([]*dynamic.Record, state.QueryIndex, error) {
	key, name, rtype := dynamic.KeyName(r.query.Get("key")), r.query.Get("name"), r.query.Get("type")
	all, mark := snap.Records(key)
	given := name != ""
	name, below := strings.CutPrefix(name, "*.")
	var owner dynamic.Name
	if given {
		var err error
		if owner, err = dynamic.ParseName(name); err != nil {
			return nil, mark, catalog.Errorf(catalog.Invalid, "name: %w", err)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(row *dynamic.Record) bool {
		if given && row.Owner != owner && (!below || row.Owner.Absolute() != owner.Absolute() || !strings.HasPrefix(string(row.Owner), string(owner))) {
			return true
		}
		if rtype == "" {
			return false
		}
		is, _ := s.deps.RecordText(row)
		return !strings.EqualFold(is, rtype)
	}), mark, nil
}

func (s *Server) listDNSRecords(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		rows, mark, err := s.recordsWanted(r, snap)
		out := make([]api.DNSRecord, len(rows))
		for i, row := range rows {
			out[i] = ShapeDNSRecord(row, s.deps.RecordText)
		}
		return found{value: out, mark: mark}, err
	})
}

// deleteDNSRecords deletes the records that ?key, ?name and ?type mean. The answer is how many these were.
func (s *Server) deleteDNSRecords(r *request) (answer, error) {
	if r.query.Get("key") == "" && r.query.Get("name") == "" {
		return answer{}, catalog.Errorf(catalog.Invalid, "name: say which records, such as name=host.dhcp or key=dhcp")
	}
	rows, _, err := s.recordsWanted(r, s.deps.State.Snapshot())
	if err != nil {
		return answer{}, err
	}
	for part := range slices.Chunk(rows, dynamic.MaxChanges) {
		drop := &command.DropRecords{}
		for _, row := range part {
			drop.Records = append(drop.Records, command.DroppedRecord{ID: row.ID, ModifyIndex: row.ModifyIndex})
		}
		if err := s.changeDNS(r, drop); err != nil {
			return answer{}, err
		}
	}
	return reply(struct{ Records int }{len(rows)}), nil
}
