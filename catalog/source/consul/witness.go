package consul

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/parallel"
)

// A restore of Consul that only removes newer keys looks like their deletion. So before muster copies a new key, it
// writes the time into a key of its own in Consul, the witness. A snapshot that lacks the new key has an older witness.

const witnessPrefix = recordPrefix + "witness:"

// witness is the key in Consul for one prefix and cluster.
type witness struct {
	key   string
	time  int64  // in nanoseconds; 0 if the key is missing
	index uint64 // of the key
}

// readWitness returns nil if the prefix needs no witness, or the token may not have one.
func (k *keyCopier) readWitness(ctx context.Context, lineage catalog.Lineage) (*witness, error) {
	if k.Owner != OwnerConsul || time.Since(k.witnessDenied) < idleInterval {
		return nil, nil
	}
	w := &witness{key: witnessPrefix + lineage.String() + ":" + url.PathEscape(k.Prefix)}
	var found []api.Pair
	if _, err := readJSON(ctx, k.api, client.Read{Path: kvRoute, Key: w.key}, 0, &found); err != nil {
		return nil, k.witnessFailed(w, err)
	}
	if len(found) > 0 {
		w.time, _ = strconv.ParseInt(string(found[0].Value), 10, 64) // another text counts as a missing key
		w.index = found[0].ModifyIndex
	}
	return w, nil
}

// advanceWitness writes a later time, and returns it. It returns 0 if the token may not write the key.
func (k *keyCopier) advanceWitness(ctx context.Context, w *witness, now time.Time) (int64, error) {
	next := max(w.time+1, now.UnixNano())
	done, err := k.api.SetKey(ctx, w.key, strconv.AppendInt(nil, next, 10), 0, client.Write{CAS: true, Index: w.index})
	if err != nil {
		return 0, k.witnessFailed(w, err)
	} else if !done {
		return 0, errChanged(w.key)
	}
	return next, nil
}

// removeWitnesses deletes the witnesses in Consul that the token may list. origin is as in [RemoveCopies].
func removeWitnesses(ctx context.Context, consul *client.Client, origin string) error {
	keys, err := consul.KeyNames(ctx, witnessPrefix+origin, "", client.Query{})
	if IsDenied(err) {
		return nil
	} else if err != nil {
		return err
	}
	return summarize(parallel.Map(len(keys), writers, func(i int) error {
		if _, err := consul.DeleteKey(ctx, keys[i], client.Write{}); !IsDenied(err) { // a witness that stays does no harm
			return err
		}
		return nil
	}))
}
