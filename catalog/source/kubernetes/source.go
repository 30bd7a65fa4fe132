package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/tokenfile"
	"muster/catalog/pkg/wait"
	"muster/catalog/source"
	"muster/catalog/source/kubernetes/kubeapi"
	"muster/catalog/state"
)

// Kind names this source, and is the [catalog.MetaSource] of its rows.
const Kind = "kubernetes"

// Applier commits commands. It returns when the agent's catalog shows them, or has had time to.
type Applier interface {
	Apply(context.Context, command.Command) (command.Result, error)
}

// Agent is the agent that a Source runs on.
type Agent struct {
	Node, Datacenter string
	Snapshot         func() *state.Snapshot
	Current          <-chan struct{} // closed when the catalog has caught up with the cluster
	Applier          Applier
	Room             func(*state.Snapshot) error // returns an error if the catalog has no room for a new instance
	Guard            func() *catalog.Guard       // returns the present default guard, or nil
	Network          sockets.Network             // nil means the host's network
	OwnDelay         *owndelay.Meter             // may be nil
}

// Source copies one cluster while its agent holds the lease, and otherwise stands by.
type Source struct {
	settings Settings
	agent    Agent

	// Only Run uses the rest.
	handle    *source.Handle
	writer    writer
	lookout   *lookout
	silences  silenceWatch
	role      role      // at the last look
	confirmed time.Time // of the last news, if they came from the cluster of the lease
	renewed   time.Time // when this agent last wrote the lease
	tested    time.Time // when this agent last tested its token as a standby
	unfit     error     // why that test failed
	scanned   time.Time // when this agent last looked for old names of the cluster
	oldNames  []string  // that it found
}

// NewSource returns the source for an agent. Without a cluster in the settings, it only reports the copies of others.
func NewSource(settings Settings, agent Agent) *Source {
	return &Source{settings: settings, agent: agent}
}

// Spec implements [source.Source].
func (s *Source) Spec() source.Spec {
	return source.Spec{Kind: Kind, Idle: s.settings.Cluster == ""}
}

// Reload implements [source.Source]. New settings need a restart.
func (s *Source) Reload(*source.Handle) (changed string) { return "" }

// Refuse implements [source.Source]. Changes by others are undone instead.
func (s *Source) Refuse(command.Command) error { return nil }

const (
	// tick is the longest time between two steps. It drives renewals, expiry and retries.
	tick = time.Second
	// scanInterval is the time between two searches for old names, or for abandoned silences.
	scanInterval = 10 * time.Second
	// releaseTimeout limits how long each of the last writes delays a stop.
	releaseTimeout = time.Second
)

// retries paces writes that have failed.
var retries = wait.Backoff{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// Run implements [source.Source].
func (s *Source) Run(ctx context.Context, h *source.Handle) {
	s.handle = h
	s.writer = writer{cluster: s.settings.Cluster, room: s.agent.Room, log: h.Logger, wanted: map[serviceKey]service{}, refused: map[serviceKey]Refusal{}, backoff: retries}
	h.SetName(s.settings.Cluster)
	objects := newCache(&s.settings)
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() {
		objects.follow(ctx, &kubeapi.Client{Kubeconfig: s.settings.Kubeconfig, Context: s.settings.Context, Network: s.agent.Network})
	})

	// A standby knocks too. If the writer's node dies, the standby takes over, and must already know that the node is silent.
	s.lookout = newLookout(&s.agent, h.Logger)
	work.Go(func() { s.lookout.run(ctx, objects.sortedPeers) })

	select {
	case <-s.agent.Current:
	case <-ctx.Done():
		return
	}
	defer s.release(ctx)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for backoff := retries; ctx.Err() == nil; {
		snap, news := s.agent.Snapshot(), objects.take()
		// The lease and the health of its holder are checks.
		checks, rows := snap.ChecksIndex().Changed, snap.NodeIndex(nodeName(s.settings.Cluster)).Changed
		s.writer.setGuard(s.agent.Guard())
		s.writer.setSilent(s.lookout.findings().silent)
		for key, o := range news.changed {
			s.writer.want(key, s.settings.translate(o))
		}
		err := s.step(ctx, snap, news)
		if ctx.Err() != nil {
			return
		}
		s.report(cmp.Or(err, news.err, s.unfit, s.writer.failure()))
		s.logOldNames(time.Now())
		if err != nil {
			_ = wait.Sleep(ctx, backoff.Next()) // the loop tests ctx
			continue
		}
		backoff.Reset()
		select {
		case <-objects.changed:
		case <-s.lookout.changed:
		case <-checks:
		case <-rows:
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// step takes or renews the lease if that is due, and otherwise writes the holder's instances.
func (s *Source) step(ctx context.Context, snap *state.Snapshot, news news) error {
	now, l := time.Now(), readLease(snap, s.settings.Cluster)
	s.setRole(l.roleOf(s.agent.Node, news, snap, now), l.Agent)
	if err := s.checkOwnership(snap, &l, news); err != nil {
		s.writer.pause()
		s.confirmed = time.Time{}
		return err
	}
	s.confirmed = news.confirmed
	s.endAbandonedSilences(ctx, snap, &l, now)
	if s.role == standby {
		s.testToken(ctx, &l, now)
		return nil
	}
	if err := s.createNodes(ctx, snap); err != nil {
		return err
	}
	next := s.nextLease(l, news.err)
	next.ClusterUID = cmp.Or(l.ClusterUID, news.uid)
	switch {
	case s.role != holder, l.needsRenewal(&next, s.renewed, now):
		return s.writeLease(ctx, next)
	case news.complete && snap.Node(nodeName(s.settings.Cluster)) != nil:
		s.writer.pass(ctx, snap, func(ctx context.Context, ops []command.TxnOp) error {
			return s.commit(ctx, append([]command.TxnOp{l.fence()}, ops...))
		})
	}
	return nil
}

// testToken finds out whether a standby may write the lease, before a takeover depends on it. It changes nothing.
func (s *Source) testToken(ctx context.Context, l *lease, now time.Time) {
	if l.stored == nil || now.Sub(s.tested) < renewInterval {
		return
	}
	s.tested = now
	switch err := s.commit(ctx, []command.TxnOp{l.fence()}); {
	case err == nil, errors.Is(err, errLeaseChanged):
		s.unfit = nil
	case catalog.CodeOf(err) != catalog.Unavailable && catalog.CodeOf(err) != catalog.Busy: // an outage says nothing about the token
		s.unfit = fmt.Errorf("this agent stands by, and cannot take over with its token: %w", err)
	}
}

// logOldNames logs each copy of this cluster that has been left behind under another name, once.
func (s *Source) logOldNames(now time.Time) {
	if now.Sub(s.scanned) < scanInterval {
		return
	}
	var found []string
	for _, c := range Clusters(s.agent.Snapshot(), now) {
		if c.renamedTo != s.settings.Cluster {
			continue
		}
		if found = append(found, c.Name); !slices.Contains(s.oldNames, c.Name) {
			s.handle.Logger.Warn("DNS still has a copy of this cluster under an old name", "cluster", s.settings.Cluster, "old_name", c.Name, "remove_with", removalCommand(c.Name))
		}
	}
	s.scanned, s.oldNames = now, found
}

// setRole notes when this agent gains or loses the lease, which names writer.
func (s *Source) setRole(next role, writer string) {
	switch {
	case next == s.role:
	case next == holder:
		s.unfit = nil
		s.handle.Logger.Info("this agent writes the instances of the cluster", "cluster", s.settings.Cluster)
	case s.role == holder:
		s.handle.Logger.Info("this agent no longer writes the instances of the cluster", "cluster", s.settings.Cluster, "writer", writer)
		s.writer.pause()
	}
	s.role = next
}

// checkOwnership returns an error if the cluster's name or one of its nodes belongs to something else.
func (s *Source) checkOwnership(snap *state.Snapshot, l *lease, news news) error {
	cluster := s.settings.Cluster
	if news.complete && l.ClusterUID != "" && l.ClusterUID != news.uid {
		return fmt.Errorf("the name %q belongs to another cluster: change kubernetes.cluster, or deregister the node %s if this cluster replaces it", cluster, leaseNodeName(cluster))
	}
	for _, name := range []string{nodeName(cluster), leaseNodeName(cluster)} {
		if n := snap.Node(name); n != nil && (n.Meta[catalog.MetaSource] != Kind || n.Meta[metaCluster] != cluster) {
			return fmt.Errorf("the node %s was registered by something else: change kubernetes.cluster, or deregister the node", name)
		}
	}
	return nil
}

// createNodes registers the cluster's nodes if they are missing. They have no address, because every instance has its own.
func (s *Source) createNodes(ctx context.Context, snap *state.Snapshot) error {
	cluster := s.settings.Cluster
	for _, name := range []string{leaseNodeName(cluster), nodeName(cluster)} {
		if snap.Node(name) != nil {
			continue
		}
		n := catalog.Node{Name: name, Datacenter: s.agent.Datacenter, Meta: map[string]string{catalog.MetaSource: Kind, metaCluster: cluster}}
		if _, err := s.apply(ctx, &command.Register{Node: n, SkipNodeUpdate: true}); err != nil {
			return fmt.Errorf("register the node %s: %w", name, err)
		}
	}
	return nil
}

// nextLease returns a lease with this agent as its holder. problem says why it does not follow the cluster, or is nil.
func (s *Source) nextLease(l lease, problem error) lease {
	l.Agent, l.Error, l.Refused = s.agent.Node, "", s.writer.refusals()

	distrusted := s.lookout.findings().distrusted
	l.Distrusted = distrusted[:min(len(distrusted), maxDistrusted)]

	if problem != nil {
		l.Error = problem.Error()
	}
	if !s.confirmed.IsZero() {
		l.Confirmed = s.confirmed.UTC().Truncate(time.Millisecond)
	}
	return l
}

// writeLease stores a lease. It is no error if another agent was faster.
func (s *Source) writeLease(ctx context.Context, l lease) error {
	op, err := l.replace(s.settings.Cluster)
	if err == nil {
		err = s.commit(ctx, []command.TxnOp{op})
	}
	if errors.Is(err, errLeaseChanged) {
		return wait.Sleep(ctx, retries.Min) // until the catalog here shows the change
	}
	if err != nil {
		return fmt.Errorf("write the lease: %w", err)
	}
	s.renewed = time.Now()
	return nil
}

// release tells the other agents that this one has stopped, so that one takes over immediately.
func (s *Source) release(ended context.Context) {
	l := readLease(s.agent.Snapshot(), s.settings.Cluster)
	if !catalog.EqualFold(l.Agent, s.agent.Node) {
		return
	}
	s.endSilencesAtStop(ended, &l)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ended), releaseTimeout)
	defer cancel()
	if err := s.writeLease(ctx, s.nextLease(l, errors.New("it has stopped"))); err != nil {
		s.handle.Logger.Warn("cannot release the lease: another agent takes over when this one is found dead", "error", err)
	}
}

var errLeaseChanged = errors.New("the lease has changed")

// commit commits a transaction whose first operation compares the lease.
func (s *Source) commit(ctx context.Context, ops []command.TxnOp) error {
	res, err := s.apply(ctx, &command.Txn{Ops: ops})
	if err != nil || res.OK {
		return err
	}
	if _, errs, _ := res.Txn(); len(errs) > 0 && errs[0].OpIndex > 0 {
		return catalog.Errorf(catalog.Invalid, "%s", errs[0].What)
	}
	return catalog.Errorf(catalog.Conflict, "%w", errLeaseChanged)
}

func (s *Source) apply(ctx context.Context, c command.Command) (command.Result, error) {
	if file := s.settings.ACLTokenFile; file != "" {
		secret, err := tokenfile.Read(file)
		if err != nil {
			return command.Result{}, fmt.Errorf("kubernetes.acl_token_file: %w", err)
		}
		ctx = acl.WithSecret(ctx, secret)
	}
	return s.agent.Applier.Apply(ctx, c)
}

// report updates the status, and logs its changes.
func (s *Source) report(err error) {
	h, cluster := s.handle, s.settings.Cluster
	switch {
	case err == nil:
		if h.MarkCurrent(s.writer.count) {
			h.Logger.Info("watching Kubernetes", "cluster", cluster, "instances", s.writer.count)
		}
	case errors.Is(err, errConnecting):
	case h.MarkStale(err):
		h.Logger.Warn("cannot copy from Kubernetes: the instances stay as they are", "cluster", cluster, "error", err)
	}
}
