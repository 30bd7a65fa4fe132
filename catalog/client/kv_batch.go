package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"muster/catalog/api"
)

// Limits of one batch of keys. Every release of Consul accepts a transaction with this many operations.
const (
	MaxBatchKeys  = 64
	MaxBatchBytes = 128 << 10
)

// KeyBatches splits keys, in their order, into batches for [Client.KeysNamed] and [Client.SetKeys]. A key that fits no
// transaction is alone in its batch, because it is large or because JSON cannot hold its name. So the caller must read
// or write a batch of one key with the request for a single key.
func KeyBatches(pairs []*api.Pair) (batches [][]*api.Pair) {
	for len(pairs) > 0 {
		n := max(fitInBatch(pairs), 1)
		batches = append(batches, pairs[:n])
		pairs = pairs[n:]
	}
	return batches
}

// fitInBatch returns how many of the first keys fit in one transaction.
func fitInBatch(pairs []*api.Pair) int {
	size := 0
	for i, p := range pairs {
		size += len(p.Key) + len(p.Value)
		if i == MaxBatchKeys || size > MaxBatchBytes || !utf8.ValidString(p.Key) {
			return i
		}
	}
	return len(pairs)
}

// SetKeys writes a batch of keys in one transaction. With w.CAS, each key must still have the ModifyIndex of its pair.
//
// It returns false if the agent refuses the transaction, which then writes nothing. The cause may be one of the keys, or
// a proxy that allows only /v1/kv. The caller should then write each key by itself, which either works or says why not.
func (c *Client) SetKeys(ctx context.Context, pairs []*api.Pair, w Write) (bool, error) {
	type keyOp struct {
		Verb, Key string
		Value     []byte `json:",omitempty"`
		Flags     uint64 `json:",omitempty"`
		Index     uint64 `json:",omitempty"`
	}
	ops := make([]struct{ KV keyOp }, len(pairs))
	for i, p := range pairs {
		ops[i].KV = keyOp{Verb: "set", Key: p.Key, Value: p.Value, Flags: p.Flags}
		if w.CAS {
			ops[i].KV.Verb = "cas"
			ops[i].KV.Index = p.ModifyIndex
		}
	}
	body, err := json.Marshal(ops)
	if err != nil {
		return false, fmt.Errorf("encode transaction: %w", err)
	}

	query := Query{Datacenter: w.Datacenter}.values()
	_, err = c.call(ctx, apiCall{method: http.MethodPut, path: "/v1/txn", query: query, body: body})
	if refusal, answered := errors.AsType[*Error](err); answered && refusal.Status/100 == 4 {
		return false, nil
	}
	return err == nil, err
}
