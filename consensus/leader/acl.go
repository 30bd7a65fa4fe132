package leader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/google/uuid"

	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// tokenClock deletes expired tokens and creates the initial management token, while this server leads. An expired token
// is refused even before that, but blocking queries and streams check it again only when the ACL rows change.
type tokenClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	now      CommonTime
	initial  func() string
	log      *slog.Logger
}

// minPassInterval is the minimum time between two passes, so that many expirations share one log entry.
const minPassInterval = 50 * time.Millisecond

// run works for one term, until ctx ends.
func (c *tokenClock) run(ctx context.Context) {
	made := "" // once per term and secret, so that an operator can delete the token
	for retry := (retrier{}); ; {
		snap := c.snapshot()
		changed, lineage := snap.ACLChanged(), snap.LineageChanged()
		next := time.Now().Add(idleInterval) // a reload may change the secret
		if snap.Require(command.ACLs) == nil {
			secret := c.initial()
			err := c.maintain(ctx, snap.ACL(), secret, secret != made)
			if ctx.Err() != nil {
				return
			}
			if delay, failed := retry.record(err, c.log, "cannot maintain the ACL tokens, trying again"); failed {
				next = time.Now().Add(delay)
			} else {
				made = secret
			}
			if at, ok := c.snapshot().ACL().NextExpiry(); ok && err == nil {
				next = time.Now().Add(c.now.until(at))
			}
		}
		if wait.Sleep(ctx, minPassInterval) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-lineage:
		case <-time.After(time.Until(next)):
		}
	}
}

// maintain creates the initial token if it is missing, and deletes one batch of expired tokens.
func (c *tokenClock) maintain(ctx context.Context, t acl.Tables, secret string, initial bool) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()

	now, agreed := c.now.read()
	if initial && secret != "" && !t.HasSecret(secret) {
		token := acl.InitialToken(secret, acl.Fresh{ID: uuid.NewString(), Now: now.UTC()})
		if _, err := c.applier.Apply(ctx, &command.ChangeACL{Change: token}); err != nil {
			return fmt.Errorf("make the initial management token: %w", err)
		}
		c.log.Info("made the management token of acl.tokens.initial_management", "accessor", token.SetToken.AccessorID)
	}
	if !agreed {
		return nil
	}

	var over command.Batch
	for _, accessor := range t.Expired(now, maxBatch) {
		over.Commands = append(over.Commands, &command.ChangeACL{Change: acl.Change{DeleteToken: accessor}})
	}
	if len(over.Commands) == 0 {
		return nil
	}
	res, err := c.applier.Apply(ctx, &over)
	for _, out := range res.Batch {
		err = errors.Join(err, out.Err)
	}
	if err != nil {
		return fmt.Errorf("delete expired tokens: %w", err)
	}
	return nil
}
