package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"muster/catalog/pkg/wait"
)

// changePatience is how long Change starts over. In each round one of the competing clients succeeds.
const changePatience = 30 * time.Second

// Change reads the row with the ID, lets change modify it, and stores the result. If somebody else has updated the row in
// the meantime, it starts over, so change may run several times.
func (r ACLRows[T]) Change(ctx context.Context, id string, q Query, change func(*T) error) (T, error) {
	deadline := time.Now().Add(changePatience)
	backoff := wait.Backoff{Min: 10 * time.Millisecond, Max: time.Second}

	for {
		row, err := r.changeOnce(ctx, id, q, change)
		if refusal, is := errors.AsType[*Error](err); !is || refusal.Status != http.StatusPreconditionFailed {
			return row, err
		}

		if time.Now().After(deadline) {
			return row, fmt.Errorf("nothing was written, because for %v the %s differed from what was read. "+
				"Either others keep changing it, or this datacenter has an outdated copy, "+
				"in which case name the primary one with -datacenter", changePatience, r.one)
		}
		if err := wait.Sleep(ctx, backoff.Next()); err != nil {
			return row, err
		}
	}
}

func (r ACLRows[T]) changeOnce(ctx context.Context, id string, q Query, change func(*T) error) (T, error) {
	row, err := r.Read(ctx, id, q)
	if err != nil {
		return row, err
	}

	query := q.values()
	query.Set(r.unchanged(row))

	if err := change(&row); err != nil {
		return row, err
	}
	return r.put(ctx, id, row, query)
}

func ifHash(hash []byte) (name, value string) { return "if-hash", hex.EncodeToString(hash) }

func ifIndex(index uint64) (name, value string) { return "if-index", strconv.FormatUint(index, 10) }
