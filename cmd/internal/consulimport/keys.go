package consulimport

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/consuldata"
)

// planKeys treats Consul's sessions as ended: their keys are released or deleted, as each session asks.
func (p *Plan) planKeys(ctx context.Context, snap *consuldata.Snapshot) error {
	p.noteLeftOut("sessions and their locks", len(snap.Sessions), "programs create new ones")
	if len(snap.Keys) == 0 {
		return nil
	}
	pairs, err := p.muster.Keys(ctx, "", client.Query{})
	if err != nil {
		return fmt.Errorf("read muster's keys: %w", err)
	}
	have := index(pairs, func(p *api.Pair) string { return p.Key })
	for i := range snap.Keys {
		want := &snap.Keys[i]
		switch {
		case snap.Sessions[want.Session].Behavior == catalog.DeleteKeys:
			p.skip(keyKind, want.Key, LeftOut, "it ends with its session")
			continue
		case len(want.Key) > catalog.MaxKeyBytes || len(want.Value) > catalog.MaxValueBytes:
			p.skip(keyKind, want.Key, Refused, fmt.Sprintf("it has %d bytes and its value %d, the limits are %d and %d", len(want.Key), len(want.Value), catalog.MaxKeyBytes, catalog.MaxValueBytes))
			continue
		}
		is := have[want.Key]
		if !utf8.ValidString(want.Key) { // JSON cannot hold the name, so the list has another one
			if is, err = p.muster.Key(ctx, want.Key, client.Query{}); err != nil && !client.IsNotFound(err) {
				return fmt.Errorf("read muster's key %q: %w", want.Key, err)
			}
			if is != nil && strings.Count(is.Key, "/") != strings.Count(want.Key, "/") { // a read of a//b finds a/b
				is = nil
			}
		}
		p.planKey(want, is)
	}
	return nil
}

// planKey plans one key. is may be nil. The write fails if the key changes meanwhile, which includes a new lock.
func (p *Plan) planKey(want, is *api.Pair) {
	unchanged := client.Write{CAS: true}
	write := func(ctx context.Context) error {
		written, err := p.muster.SetKey(ctx, want.Key, want.Value, want.Flags, unchanged)
		if err == nil && !written {
			return errChanged
		}
		return err
	}
	if is == nil {
		p.add(keyKind, want.Key, write)
		return
	}
	unchanged.Index = is.ModifyIndex
	if same := is.Flags == want.Flags && bytes.Equal(is.Value, want.Value); same || is.Session == "" {
		p.replace(keyKind, want.Key, same, write)
	} else {
		p.skip(keyKind, want.Key, Differs, "a session holds its lock in muster")
	}
}
