package consulimport

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/parallel"
	"muster/catalog/source/consul"
	"muster/cmd/internal/migration/consuldata"
)

// planKeys treats Consul's sessions as ended: their keys are released or deleted, as each session asks. It reads muster's
// keys in small batches, because a server builds a whole list in its memory.
func (p *Plan) planKeys(ctx context.Context, snap *consuldata.Snapshot) error {
	p.noteLeftOut("sessions and their locks", len(snap.Sessions), "programs create new ones")
	var free []*api.Pair
	owned := map[consul.OwnedPrefix]int{}
	for i := range snap.Keys {
		want := &snap.Keys[i]
		switch prefix := p.owners.Key(want.Key); {
		case consul.IsRecord(want.Key):
		case prefix != nil:
			owned[*prefix]++
		case snap.Sessions[want.Session].Behavior == catalog.DeleteKeys:
			p.skip(keyKind, want.Key, LeftOut, "it ends with its session")
		case len(want.Key) > catalog.MaxKeyBytes || len(want.Value) > catalog.MaxValueBytes:
			p.skip(keyKind, want.Key, Refused, fmt.Sprintf("it has %d bytes and its value %d, the limits are %d and %d", len(want.Key), len(want.Value), catalog.MaxKeyBytes, catalog.MaxValueBytes))
		default:
			free = append(free, want)
		}
	}
	for _, prefix := range slices.SortedFunc(maps.Keys(owned), func(a, b consul.OwnedPrefix) int { return cmp.Compare(a.Prefix, b.Prefix) }) {
		p.planOwned(prefix, owned[prefix])
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	batches := client.KeyBatches(free)
	rows := parallel.Map(len(batches), Conns, func(n int) []Row {
		rows, err := p.planBatch(ctx, batches[n])
		if err != nil {
			stop(err)
		}
		return rows
	})
	p.Rows = append(p.Rows, slices.Concat(rows...)...)
	return context.Cause(ctx)
}

// planBatch plans some keys. If muster does not return them together, it reads each alone, which tells why.
func (p *Plan) planBatch(ctx context.Context, batch []*api.Pair) ([]Row, error) {
	names := make([]string, len(batch))
	for i, want := range batch {
		names[i] = want.Key
	}
	var together []api.Pair
	if len(batch) > 1 {
		together, _ = p.muster.KeysNamed(ctx, names, client.Query{})
	}
	rows := make([]Row, len(batch))
	for i, want := range batch {
		var is *api.Pair
		var err error
		if len(together) != len(batch) {
			is, err = p.readKey(ctx, want.Key)
		} else if together[i].ModifyIndex != 0 {
			is = &together[i]
		}
		if rows[i] = p.planKey(want, is); err != nil {
			rows[i].write = nil
		}
		if err := rows[i].fail(err); err != nil {
			return nil, fmt.Errorf("read muster's key %q: %w", want.Key, err)
		}
	}
	return rows, nil
}

// planOwned adds one row for all keys below a prefix that has an owner.
func (p *Plan) planOwned(prefix consul.OwnedPrefix, count int) {
	outcome, why := LeftOut, "the sync copies them from Consul"
	switch {
	case prefix.Held != "":
		outcome, why = Differs, "the sync does not copy them, because "+prefix.Held+". See muster doctor on the leader"
	case prefix.Moved:
		why = fmt.Sprintf("they have moved to muster. If Consul's are to count again, first run muster kv delete %q", prefix.Record)
	case prefix.Owner == consul.OwnerMuster:
		why = "muster owns them (consul.keys_of_muster)"
	}
	p.skip(keyKind, prefix.Prefix, outcome, fmt.Sprintf("all keys with this prefix (%d): %s", count, why))
}

// readKey returns muster's version of a key, or nil.
func (p *Plan) readKey(ctx context.Context, key string) (*api.Pair, error) {
	is, err := p.muster.Key(ctx, key, client.Query{})
	if client.IsNotFound(err) || is != nil && strings.Count(is.Key, "/") != strings.Count(key, "/") { // a read of a//b finds a/b
		return nil, nil
	}
	return is, err
}

// planKey plans one key. is may be nil. The write fails if the key changes meanwhile, which includes a new lock.
func (p *Plan) planKey(want, is *api.Pair) Row {
	pair := &api.Pair{Key: want.Key, Value: want.Value, Flags: want.Flags}
	write := func(ctx context.Context) error {
		written, err := p.muster.SetKey(ctx, pair.Key, pair.Value, pair.Flags, client.Write{CAS: true, Index: pair.ModifyIndex})
		if err == nil && !written {
			return errChanged
		}
		return err
	}
	if is == nil {
		return Row{Kind: keyKind, Name: want.Key, Outcome: Added, write: write, pair: pair}
	}

	same := is.Flags == want.Flags && bytes.Equal(is.Value, want.Value)
	if !same && is.Session != "" {
		return Row{Kind: keyKind, Name: want.Key, Outcome: Differs, Reason: "a session holds its lock in muster"}
	}

	pair.ModifyIndex = is.ModifyIndex
	row := p.replacement(keyKind, want.Key, same, write)
	row.pair = pair
	return row
}

// keyGroups splits the rows of keys into groups that fit in one transaction.
func keyGroups(rows []*Row) (groups [][]*Row) {
	for _, batch := range client.KeyBatches(pairsOf(rows)) {
		groups = append(groups, rows[:len(batch)])
		rows = rows[len(batch):]
	}
	return groups
}

func pairsOf(rows []*Row) []*api.Pair {
	pairs := make([]*api.Pair, len(rows))
	for i, r := range rows {
		pairs[i] = r.pair
	}
	return pairs
}
