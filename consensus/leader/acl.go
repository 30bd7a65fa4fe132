package leader

import (
	"context"
	"fmt"
	"log/slog"
	"time"
	"uuid"

	"muster/catalog/acl"
	"muster/catalog/command"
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

	// made is the secret of the last pass that succeeded. Each term makes a secret's token only once, so that an operator
	// can delete it.
	made string
}

// minPassInterval is the minimum time between two passes, so that many expirations share one log entry.
const minPassInterval = 50 * time.Millisecond

// run works for one term, until ctx ends.
func (c *tokenClock) run(ctx context.Context) {
	runner{log: c.log, failure: "cannot maintain the ACL tokens, trying again"}.run(ctx, c.pass)
}

func (c *tokenClock) pass(ctx context.Context) outcome {
	snap := c.snapshot()
	out := outcome{
		next:    time.Now().Add(idleInterval),
		changes: []<-chan struct{}{snap.ACLChanged(), snap.LineageChanged()},
		gap:     minPassInterval,
	}

	secret := c.initial()
	clock := c.now.read()
	deletions, pause := dueTokens(snap.ACL(), clock)
	out.next = time.Now().Add(pause)

	if secret != "" && secret != c.made && !snap.ACL().HasSecret(secret) {
		out.err = c.makeInitial(ctx, secret, clock.now)
		if out.err != nil {
			return out
		}
	}

	if err := applyAll(ctx, c.applier, deletions); err != nil {
		out.err = fmt.Errorf("delete expired tokens: %w", err)
		return out
	}

	c.made = secret
	return out
}

// dueTokens returns the commands that delete one batch of expired tokens, and how long to wait if nothing changes. That is
// never longer than idleInterval, because a reload may change the initial secret.
func dueTokens(tokens acl.Tables, clock clockReading) (deletions []command.Command, pause time.Duration) {
	first, expires := tokens.NextExpiry()
	if !expires {
		return nil, idleInterval
	}

	pause = clock.until(first)
	if !clock.agreed {
		return nil, pause
	}

	for _, accessor := range tokens.Expired(clock.now, maxBatch) {
		deletions = append(deletions, &command.ChangeACL{Change: acl.Change{DeleteToken: accessor}})
	}
	return deletions, max(pause, 0)
}

// makeInitial creates the initial management token.
func (c *tokenClock) makeInitial(ctx context.Context, secret string, now time.Time) error {
	token := acl.InitialToken(secret, acl.Fresh{ID: uuid.New().String(), Now: now.UTC()})
	if _, err := applyOne(ctx, c.applier, &command.ChangeACL{Change: token}); err != nil {
		return fmt.Errorf("make the initial management token: %w", err)
	}

	c.log.Info("made the management token of acl.tokens.initial_management", "accessor", token.SetToken.AccessorID)
	return nil
}
