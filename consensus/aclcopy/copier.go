// Package aclcopy keeps a secondary datacenter's copies of the primary's tokens, policies and roles current. It runs on
// the leader. "Copies" in catalog/acl/DESIGN.md explains the rules.
package aclcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/rpc"
)

// Raft is this server's member of the cluster.
type Raft interface {
	// Apply commits a command if this server leads.
	Apply(context.Context, command.Command) (command.Result, error)
}

// Primary reaches the leaders of other datacenters; see [rpc.Forwarder.FollowACL].
type Primary interface {
	FollowACL(ctx context.Context, dc string, receive func(rpc.ACLMessage) error) error
	ACLIndex(ctx context.Context, dc, addr string) (uint64, error)
}

// Copier is the leader's duty. All exported fields are required.
type Copier struct {
	Datacenter string
	Config     func() acl.Config
	Snapshot   func() *state.Snapshot
	Raft       Raft
	Primary    Primary
	Logger     *slog.Logger

	writing longlock.Mutex // held from a plan until its last commit
	rounds  rounds

	mu       sync.Mutex
	progress progress
}

const (
	// idleInterval is how often a datacenter without a primary looks for a replication token.
	idleInterval = time.Second
	applyTimeout = 10 * time.Second
	// maxChanges and maxBytes limit one log entry.
	maxChanges = 256
	maxBytes   = command.MaxCommandBytes / 4
)

// Lead copies for one term, until ctx ends.
func (c *Copier) Lead(ctx context.Context) {
	defer c.update(func(p *progress) { *p = progress{} })
	for ctx.Err() == nil {
		snap := c.Snapshot()
		if primary := snap.ACLSource().PrimaryOf(c.Datacenter); primary != "" {
			c.follow(ctx, primary)
			continue
		}
		if c.startsByItself(snap) {
			if err := c.commit(ctx, command.StartCopying(c.Config().PrimaryDatacenter)); err != nil && ctx.Err() == nil {
				c.Logger.Warn("cannot start to copy tokens, policies and roles, trying again", "error", err)
			}
		}
		_ = wait.SleepOrWake(ctx, idleInterval, snap.ACLSourceChanged()) // the loop checks ctx
	}
}

// startsByItself reports whether this is a new datacenter with the files of a secondary. Files with a management token,
// and without enable_token_replication, describe a datacenter with its own tokens.
func (c *Copier) startsByItself(snap *state.Snapshot) bool {
	cfg := c.Config()
	isNew := snap.ACLSource() == nil
	return cfg.Secondary(c.Datacenter) && cfg.Tokens.Replication != "" && (cfg.Tokens.InitialManagement == "" || cfg.EnableTokenReplication) &&
		isNew && snap.ACL().Unused()
}

// InitialManagement returns the secret of the management token that the leader creates, or "". A secondary creates
// none, as in Consul. It would have the secret of the primary's token, and outlive its revocation. A former secondary
// creates none either, because that would undo the revocation.
func (c *Copier) InitialManagement() string {
	if snap := c.Snapshot(); snap.ACLSource().EverCopied() || c.startsByItself(snap) {
		return ""
	}
	return string(c.Config().Tokens.InitialManagement)
}

// version is the primary's rows at one moment.
type version struct {
	acl.Originals
	lineage  catalog.Lineage
	index    uint64
	received time.Time
}

func (v version) with(m rpc.ACLMessage) (version, error) {
	rows, err := v.With(m.Delta)
	return version{rows, m.Lineage, m.Index, time.Now()}, err
}

// follow copies from one primary, until ctx ends or the datacenter has another.
func (c *Copier) follow(ctx context.Context, primary string) {
	c.Logger.Info("copying tokens, policies and roles", "primary", primary)
	c.update(func(p *progress) { *p = progress{primary: primary, began: time.Now()} })
	ctx, cancel := context.WithCancel(ctx)
	var receiving sync.WaitGroup
	defer receiving.Wait()
	defer cancel()
	newest := make(chan version, 1)
	receiving.Go(func() { c.receive(ctx, primary, newest) })
	for last := (comparison{}); ; {
		snap := c.Snapshot()
		if snap.ACLSource().PrimaryOf(c.Datacenter) != primary {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-snap.ACLSourceChanged():
		case v := <-newest:
			if err := c.catchUp(ctx, primary, v, &last); err == nil {
				c.succeeded(v.received, last.skipped)
			} else if ctx.Err() == nil {
				c.failed(err)
			}
		}
	}
}

// receive keeps the primary's newest rows in a channel, until ctx ends. So slow commits skip versions.
func (c *Copier) receive(ctx context.Context, primary string, newest chan version) {
	backoff := wait.Backoff{Min: 50 * time.Millisecond, Max: 500 * time.Millisecond}
	for attempt := 0; ; attempt++ {
		var v version
		err := c.Primary.FollowACL(ctx, primary, func(m rpc.ACLMessage) (err error) {
			if v, err = v.with(m); err != nil {
				return err
			}
			attempt = 0
			c.update(func(p *progress) { p.leader, p.heard = m.From, v.received })
			select {
			case <-newest:
			default:
			}
			newest <- v
			return nil
		})
		if ctx.Err() != nil {
			return
		}
		c.update((*progress).lostContact)
		c.failed(err)
		if wait.Sleep(ctx, backoff.Delay(attempt)) != nil {
			return
		}
	}
}

// comparison remembers two sides that were equal, because comparing them takes time in proportion to their size.
type comparison struct {
	originals acl.Originals
	tables    acl.Tables
	skipped   int
	// diverged is when the primary's rows stopped continuing the copies, or zero.
	diverged time.Time
}

// pauseEvidence is how long the primary must seem restored before the pause is stored. One version may be older than
// the copies only because an operator's request has fetched a newer one.
const pauseEvidence = 2 * time.Second

// continues reports whether a version is a later one of the rows that the copies equal.
func (v version) continues(source catalog.ACLSource) bool {
	return source.Lineage == v.lineage && source.Index <= v.index && !source.Paused
}

// diverges reports whether there are copies, and a version does not continue them.
func (v version) diverges(source catalog.ACLSource) bool {
	return source.Lineage != (catalog.Lineage{}) && !v.continues(source)
}

// pause returns the reason why nothing is copied. It stores the pause, so that only an operator ends it.
func (c *Copier) pause(ctx context.Context, source catalog.ACLSource, v version, last *comparison) error {
	if last.diverged.IsZero() {
		last.diverged = v.received
	}
	if !source.Paused && v.received.Sub(last.diverged) >= pauseEvidence {
		source.Paused = true
		if err := c.commit(ctx, &command.CopyACL{Source: source}); err != nil {
			return err
		}
	}
	return fmt.Errorf("%[1]s was restored or rebuilt. Its rows differ from the copies, so copying has paused: "+
		"`muster acl replication -primary %[1]s` lists what would change, and resumes it with -force", source.Primary)
}

// catchUp makes the copies equal to a version of the primary's rows.
func (c *Copier) catchUp(ctx context.Context, primary string, v version, last *comparison) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	const maxRounds = 4 // a copy that takes over the name of another needs two, and one more finds nothing to do
	for range maxRounds {
		snap := c.Snapshot()
		source := snap.ACLSource().Next()
		if source.Primary != primary {
			return nil
		}
		var plan acl.CopyPlan
		if last.originals != v.Originals || last.tables != snap.ACL() {
			if plan = snap.ACL().PlanCopies(v.Originals, primary, false, time.Now()); len(plan.Changes) == 0 {
				*last = comparison{originals: v.Originals, tables: snap.ACL(), skipped: plan.Skipped()}
			}
		}
		if len(plan.Changes) > 0 && v.diverges(source) {
			return c.pause(ctx, source, v, last)
		}
		if last.diverged = (time.Time{}); len(plan.Changes) == 0 && v.continues(source) && source.Index == v.index {
			return nil
		}
		if err := c.write(ctx, source, v, plan.Changes, false); err != nil {
			return err
		}
	}
	return nil // own rows change all the time; the next version compares again
}

// write commits changes in as many entries as they need. Only the last one names the version's index.
func (c *Copier) write(ctx context.Context, source catalog.ACLSource, v version, changes []acl.Change, adopt bool) error {
	if !v.continues(source) {
		source.Lineage, source.Index, source.Paused = v.lineage, 0, false
	}
	for {
		n, err := entryLength(changes)
		if err != nil {
			return err
		}
		if n == len(changes) {
			source.Index = v.index
		}
		if err := c.commit(ctx, &command.CopyACL{Source: source, Changes: slices.Clone(changes[:n]), Adopt: adopt}); err != nil || n == len(changes) {
			return err
		}
		source, changes = source.Next(), changes[n:]
	}
}

// entryLength returns how many of the changes go into the next log entry.
func entryLength(changes []acl.Change) (int, error) {
	size := 0
	for n, change := range changes {
		data, err := command.Encode(&command.ChangeACL{Change: change})
		if size += len(data); err != nil || n == maxChanges || n > 0 && size > maxBytes {
			return n, err
		}
	}
	return len(changes), nil
}

func (c *Copier) commit(ctx context.Context, copies *command.CopyACL) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	_, err := c.Raft.Apply(ctx, copies)
	return err
}

// SetPrimary starts, redirects, resumes or ends the copying.
func (c *Copier) SetPrimary(ctx context.Context, r api.ACLPrimaryRequest) (out api.ACLPrimaryResult, err error) {
	c.writing.Lock() // before the fetch, whose rows could otherwise be older than the copies
	defer c.writing.Unlock()
	var v version
	if !catalog.EqualFold(r.Primary, c.Datacenter) {
		out.Primary = catalog.Fold(r.Primary)
		if v, err = c.fetch(ctx, out.Primary); err != nil {
			return out, catalog.Errorf(catalog.Unavailable, "cannot copy from %s: %w", out.Primary, err)
		}
	}
	snap := c.Snapshot()
	var plan acl.CopyPlan
	if out.Primary != "" {
		plan = snap.ACL().PlanCopies(v.Originals, out.Primary, r.Adopt, time.Now())
	}
	out.Collisions, out.Changed, out.Deleted = append([]acl.Collision{}, plan.Collisions...), append([]string{}, plan.Changed...), append([]string{}, plan.Deleted...)
	source := snap.ACLSource().Next()
	if v.diverges(source) {
		out.Added = plan.Added // some of them may have been revoked
	}
	if status := c.Status(); out.Primary == "" && status.Running {
		out.Abandons = status.SourceDatacenter
	}
	if r.DryRun || !r.Force && out.NeedsForce() {
		return out, nil
	}
	source.Primary = out.Primary
	// Many rows take longer than a request may wait for a quorum. Each entry has its own timeout.
	if err := c.write(context.WithoutCancel(ctx), source, v, plan.Changes, r.Adopt); err != nil {
		return out, err
	}
	c.Logger.Info("primary datacenter named", "primary", cmp.Or(out.Primary, c.Datacenter), "changed", len(out.Changed), "deleted", len(out.Deleted))
	out.Done = true
	return out, nil
}

var errFetched = errors.New("one version is enough")

// fetch returns the current rows of a datacenter.
func (c *Copier) fetch(ctx context.Context, primary string) (v version, _ error) {
	err := c.Primary.FollowACL(ctx, primary, func(m rpc.ACLMessage) (err error) {
		v, err = v.with(m)
		return cmp.Or(err, errFetched)
	})
	if errors.Is(err, errFetched) {
		return v, nil
	}
	return v, err
}
