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
	"muster/catalog/state"
)

// tokenClock deletes expired tokens while this server leads, and makes the management token of the configuration. An expired token is of no use
// before it is deleted; but whoever waits or streams with it looks again only when the rows change.
type tokenClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	initial  func() string
	log      *slog.Logger
}

// tokenPause is the least time from one look to the next, so that many tokens with one lifetime are few entries of the log.
const tokenPause = 50 * time.Millisecond

// run keeps the time during one term, until ctx ends.
func (c *tokenClock) run(ctx context.Context) {
	made := "" // once a term and secret: an operator may delete the token
	for failing := false; ; {
		snap := c.snapshot()
		changed, history := snap.ACLChanged(), snap.HistoryChanged()
		next := time.Now().Add(lookInterval) // a reload may bring another secret
		if snap.TakesACL() == nil {
			secret := c.initial()
			err := c.tend(ctx, snap.ACL(), secret, secret != made)
			if ctx.Err() != nil {
				return
			}
			if err != nil && !failing {
				c.log.Warn("cannot maintain the ACL tokens, trying again", "error", err)
			}
			if failing = err != nil; failing {
				next = time.Now().Add(retryPause)
			} else {
				made = secret
			}
			if at, ok := c.snapshot().ACL().NextExpiry(); ok && !failing {
				next = earlier(next, at)
			}
		}
		if !wait(ctx, time.After(tokenPause)) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-history:
		case <-time.After(time.Until(next)):
		}
	}
}

// tend makes the token with a secret if it is missing, and deletes those that have expired, as many as go into one entry of the log.
func (c *tokenClock) tend(ctx context.Context, t acl.Tables, secret string, initial bool) error {
	ctx, cancel := context.WithTimeout(ctx, deedTime)
	defer cancel()
	now := time.Now().UTC()
	if initial && secret != "" && !t.HasSecret(secret) {
		token := acl.InitialToken(secret, acl.Fresh{ID: uuid.NewString(), Now: now})
		if _, err := c.applier.Apply(ctx, &command.ChangeACL{Change: token}); err != nil {
			return fmt.Errorf("make the initial management token: %w", err)
		}
		c.log.Info("made the management token of acl.tokens.initial_management", "accessor", token.SetToken.AccessorID)
	}
	var over command.Batch
	for _, accessor := range t.Expired(now, maxDeeds) {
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
