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

// versionKey exists while muster has copies of Consul's nodes. Copies without it come from a release that kept no
// records.
const versionKey = recordPrefix + "version"

func recordKey(prefix string) string { return recordPrefix + "prefix:" + url.PathEscape(prefix) }

// phase says how far the copying of a prefix has come. The values are stored.
type phase string

const (
	waiting   phase = "waiting"   // the receiver has keys of its own, or nobody has looked yet
	inherited phase = "inherited" // a release without records may have copied the prefix
	copying   phase = "copying"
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

// loadRecord returns the record of a prefix and the index of its key. A record that is missing, unreadable, or about
// another owner or history counts as waiting.
func loadRecord(snap *state.Snapshot, p KeyPrefix) (r record, index uint64) {
	pair, _ := snap.Pair(recordKey(p.Prefix))
	if pair != nil {
		index = pair.ModifyIndex
	}
	if pair == nil || json.Unmarshal(pair.Value, &r) != nil || r.Owner != p.Owner || r.Lineage != snap.Lineage() {
		r = record{Owner: p.Owner, Lineage: snap.Lineage(), Phase: waiting}
	}
	return r, index
}

// store returns the command that writes the record if its key still has the given index.
func (r *record) store(prefix string, index uint64) *command.SetKey {
	text, _ := json.Marshal(r) // cannot fail: it has only strings and numbers
	return &command.SetKey{Key: []byte(recordKey(prefix)), Value: text, CAS: true, Index: index}
}

// planRecords returns the commands that leave records only for the configured prefixes. A prefix that is configured
// again later therefore starts over.
func planRecords(snap *state.Snapshot, prefixes []KeyPrefix, syncing bool) (out []command.Command) {
	nodes, _ := snap.Nodes()
	copies := slices.ContainsFunc(nodes, (*catalog.Node).Copied)
	keep := map[string]bool{versionKey: syncing || copies}
	version, _ := snap.Pair(versionKey)
	if version == nil && keep[versionKey] {
		out = append(out, &command.SetKey{Key: []byte(versionKey), Value: []byte("1")})
	}
	for _, p := range prefixes {
		keep[recordKey(p.Prefix)] = true
		if r, index := loadRecord(snap, p); version == nil && copies && index == 0 {
			r.Phase = inherited
			out = append(out, r.store(p.Prefix, 0))
		}
	}
	pairs, _ := snap.Pairs(recordPrefix)
	for _, p := range pairs {
		if !keep[p.Key] {
			out = append(out, &command.DeleteKey{Key: []byte(p.Key)})
		}
	}
	return out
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

func isRecord(key string) bool { return strings.HasPrefix(key, recordPrefix) }
