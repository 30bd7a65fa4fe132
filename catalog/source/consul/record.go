package consul

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/state"
)

// recordPrefix holds the sync's own keys in muster. They are never copied or compared.
const recordPrefix = "muster/consul-sync/"

// versionKey exists while muster has copies of Consul's nodes.
const versionKey = recordPrefix + "version"

// endedKey exists beside versionKey while no sync keeps the copies current.
const endedKey = recordPrefix + "ended"

const prefixRecords = recordPrefix + "prefix:"

func recordKey(prefix string) string { return prefixRecords + url.PathEscape(prefix) }

// parseRecord returns the prefix and the record in a key. ok is false for any other key.
func parseRecord(key string, text []byte) (prefix string, r record, ok bool) {
	escaped, is := strings.CutPrefix(key, prefixRecords)
	prefix, err := url.PathUnescape(escaped)
	if !is || err != nil || json.Unmarshal(text, &r) != nil {
		return "", record{}, false
	}
	return prefix, r, true
}

// phase says how far the copying of a prefix has come. The values are stored.
type phase string

const (
	waiting phase = "waiting" // the receiver has keys of its own, or nobody has looked yet
	copying phase = "copying"
	moved   phase = "moved" // muster owns the prefix, and no longer copies it. The record keeps imports away
)

// record is what one leader tells the next about a prefix. It is stored as JSON under [recordKey].
type record struct {
	Owner   string
	Lineage catalog.Lineage // a restored cluster has another one, so it starts over
	Phase   phase
	// Each key that the receiver had at ReceiverIndex was also a key of the owner. OwnerIndex is the owner's index of
	// that moment.
	OwnerIndex    uint64 `json:",omitempty"`
	ReceiverIndex uint64 `json:",omitempty"`
	// CopiedIndex is set if Consul is the owner. muster has every value that Consul wrote up to this index.
	CopiedIndex uint64 `json:",omitempty"`
	Witness     int64  `json:",omitempty"` // the last time in the [witness]
	Question    string `json:",omitempty"` // what the operator is asked to confirm
	Confirmed   bool   `json:",omitempty"` // set by [Confirm], and valid for one round
}

// consulIndex returns the index that Consul's keys had reached.
func (r *record) consulIndex() uint64 {
	if r.Owner == OwnerConsul {
		return r.OwnerIndex
	}
	return r.ReceiverIndex
}

// storedRecord returns the record of a prefix as it is, and the index of its key. Both are zero if it is missing.
func storedRecord(snap *state.Snapshot, prefix string) (r record, index uint64) {
	if pair, _ := snap.Pair(recordKey(prefix)); pair != nil {
		_, r, _ = parseRecord(pair.Key, pair.Value)
		index = pair.ModifyIndex
	}
	return r, index
}

// loadRecord is storedRecord for a prefix that is copied. A record that is missing, unreadable, or about another owner,
// lineage or run of the sync counts as waiting.
func loadRecord(snap *state.Snapshot, p KeyPrefix) (r record, index uint64) {
	r, index = storedRecord(snap, p.Prefix)
	if r.Owner != p.Owner || r.Lineage != snap.Lineage() || r.Phase == moved {
		r = record{Owner: p.Owner, Lineage: snap.Lineage(), Phase: waiting}
	}
	return r, index
}

// store returns the command that writes the record if its key still has the given index.
func (r *record) store(prefix string, index uint64) *command.SetKey {
	text, _ := json.Marshal(r) // cannot fail: it has only strings and numbers
	return &command.SetKey{Key: []byte(recordKey(prefix)), Value: text, CAS: true, Index: index}
}

// planRecords returns the commands that make the records say what is configured. Of a prefix that leaves the lists, they
// keep only that muster owns it. A prefix that is configured again later therefore starts over.
func planRecords(snap *state.Snapshot, prefixes []KeyPrefix, syncing bool) (out []command.Command) {
	nodes, _ := snap.Nodes()
	copies := slices.ContainsFunc(nodes, func(n *catalog.Node) bool {
		return n.Copied() && !awaitsAgent(snap.Check(n.Name, catalog.CopiedSerfHealth))
	})
	keep := map[string]bool{versionKey: syncing || copies, endedKey: !syncing && copies}
	for _, key := range []string{versionKey, endedKey} {
		if pair, _ := snap.Pair(key); pair == nil && keep[key] {
			out = append(out, &command.SetKey{Key: []byte(key), Value: []byte("1")})
		}
	}
	for _, p := range prefixes {
		keep[recordKey(p.Prefix)] = true
		r, index := loadRecord(snap, p)
		if copies && index == 0 && predatesRecords(snap) {
			r.Phase = inherited
		}
		if stored, _ := storedRecord(snap, p.Prefix); r != stored {
			out = append(out, r.store(p.Prefix, index))
		}
	}
	pairs, _ := snap.Pairs(recordPrefix)
	for _, pair := range pairs {
		prefix, r, _ := parseRecord(pair.Key, pair.Value)
		listed := slices.ContainsFunc(prefixes, func(p KeyPrefix) bool { return strings.HasPrefix(prefix, p.Prefix) })
		switch {
		case keep[pair.Key]:
		case r.Owner != OwnerMuster || listed || r.Phase == waiting && len(ourKeys(snap, prefix).keys) == 0: // the last was in the wrong list
			out = append(out, &command.DeleteKey{Key: []byte(pair.Key)})
		case r.Phase != moved:
			out = append(out, (&record{Owner: OwnerMuster, Lineage: r.Lineage, Phase: moved}).store(prefix, pair.ModifyIndex))
		}
	}
	return out
}

// awaitRecords waits until the leader has recorded a configuration, so that [Owners] knows it. It returns false if ctx
// ends first.
func awaitRecords(ctx context.Context, snapshot func() *state.Snapshot, prefixes []KeyPrefix, syncing bool) bool {
	for {
		snap := snapshot()
		_, records := snap.Pairs(recordPrefix)
		if len(planRecords(snap, prefixes, syncing)) == 0 {
			return true
		}
		select {
		case <-records.Changed:
		case <-ctx.Done():
			return false
		}
	}
}

// Confirm lets the owner of a prefix overwrite and delete the other side's keys, once. api is an agent of muster. It
// returns what was waiting for the confirmation.
func Confirm(ctx context.Context, api *client.Client, p KeyPrefix) (question string, err error) {
	key := recordKey(p.Prefix)
	for {
		pair, err := api.Key(ctx, key, client.Query{})
		if client.IsNotFound(err) {
			return "", fmt.Errorf("muster does not sync the prefix %q: write it exactly as in consul.keys_of_%s, and see muster doctor", p.Prefix, p.Owner)
		} else if err != nil {
			return "", err
		}
		var r record
		switch err := json.Unmarshal(pair.Value, &r); {
		case err != nil:
			return "", fmt.Errorf("key %s: %w", key, err)
		case r.Owner != p.Owner:
			return "", fmt.Errorf("the prefix %q is in consul.keys_of_%s, so %s is not its owner", p.Prefix, r.Owner, p.Owner)
		case r.Question == "":
			return "", errors.New("nothing waits for a confirmation")
		}
		r.Confirmed = true
		done, err := api.SetKey(ctx, key, r.store(p.Prefix, 0).Value, 0, client.Write{CAS: true, Index: pair.ModifyIndex})
		if done || err != nil {
			return r.Question, err
		}
	}
}

// IsRecord reports whether a key is one of the sync's own.
func IsRecord(key string) bool { return strings.HasPrefix(key, recordPrefix) }
