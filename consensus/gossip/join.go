package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/catalog/pkg/wait"

	"github.com/hashicorp/memberlist"
)

// joinConcurrency is how many addresses are contacted at a time.
const joinConcurrency = 8

// ErrOnlySelf is wrapped by the error of a Join that was given only this agent's own addresses.
var ErrOnlySelf = errors.New("every address is this agent's own")

// errNoAddresses is returned when a dynamic list of addresses is empty.
var errNoAddresses = errors.New("gossip: join: no address is known")

// Join contacts the agents at the given addresses and learns the members of their pool. It returns how many answered.
// If none did, the error joins those of all addresses; ErrNameTaken among them needs the operator.
//
// An address is a host name or an IP address, with an optional port. IPv6 needs brackets before a port. The default
// port is this pool's own. A name stands for all its addresses. This agent's own addresses are skipped.
func (p *Pool) Join(ctx context.Context, addrs []string) (int, error) { return p.join(ctx, addrs, "") }

// JoinMembers is like Join, but an agent that does not know the member at its address refuses. The members may come from
// the other pool, with their Addr and Port changed.
func (p *Pool) JoinMembers(ctx context.Context, members []Member) (int, error) {
	return p.joinTargets(ctx, targetsOf(members), nil)
}

// join is like Join, for the agents that accept a label.
func (p *Pool) join(ctx context.Context, addrs []string, addressee label) (int, error) {
	if p.running() == nil {
		return 0, errNotRunning
	}
	if len(addrs) == 0 {
		return 0, errNoAddresses
	}

	found, errs := p.resolve(ctx, addrs)
	var targets []target
	for _, at := range found {
		targets = append(targets, target{at, addressee})
	}
	return p.joinTargets(ctx, targets, errs)
}

// joinTargets contacts the targets, and returns how many answered. If none did, the error includes errs.
func (p *Pool) joinTargets(ctx context.Context, targets []target, errs []error) (int, error) {
	list := p.running()
	if list == nil {
		return 0, errNotRunning
	}

	targets = slices.DeleteFunc(targets, func(t target) bool { return p.isOwnAddr(t.at) })
	if len(targets) == 0 && len(errs) == 0 {
		return 0, fmt.Errorf("gossip: join: %w", ErrOnlySelf)
	}

	var mu sync.Mutex
	joined := 0
	done := make(chan struct{})
	slots := make(chan struct{}, joinConcurrency)
	var tries sync.WaitGroup
	for _, t := range targets {
		tries.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			if ctx.Err() != nil {
				return
			}
			err := p.syncWith(list, t)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else {
				joined++
			}
		})
	}
	if !p.launch(func() { tries.Wait(); close(done) }) {
		tries.Wait() // they fail immediately after Close
		return 0, errNotRunning
	}
	select {
	case <-done:
	case <-ctx.Done(): // running attempts continue until their own timeout
	}
	mu.Lock()
	defer mu.Unlock()
	if joined > 0 {
		return joined, nil
	}
	if ctx.Err() != nil {
		errs = append(errs[:len(errs):len(errs)], ctx.Err())
	}
	return 0, fmt.Errorf("gossip: join: %w", errors.Join(errs...))
}

// JoinForever calls Join with the current result of addrs until an agent answers. It waits about interval between attempts
// and gives up after limit attempts (0 means never). It logs the first failure, and then one every ten seconds. It also
// retries after ErrNameTaken, because the holder may be this host's previous process. Unlike Join, it may refuse to join
// strangers; see retryJoinLabel.
func (p *Pool) JoinForever(ctx context.Context, addrs func() []string, interval time.Duration, limit int) error {
	began := time.Now()
	for try := 1; ; try++ {
		addressee := p.retryJoinLabel()
		n, err := p.join(ctx, addrs(), addressee)
		if err != nil && !p.cfg.Server && !errors.Is(err, ErrNameTaken) && p.seesServer() {
			err = nil // a saved member or `muster join` has brought this client in
		}
		p.joinErr.Store(&err)
		if errors.Is(err, ErrOnlySelf) && p.hasCluster(time.Since(began)) {
			return nil // it has its cluster, and the name may later pass to another one
		}
		if err == nil {
			p.log.log(slog.LevelInfo, "joined", "answered", n, "tries", try)
			return nil
		}
		if ctx.Err() != nil || errors.Is(err, errNotRunning) {
			return err
		}

		pause := interval/4 + wait.Jitter(interval) // the mean is the interval
		if addressee != "" && !p.seesServer() {
			// The label names servers from the last run. If they are gone, an attempt without it will follow in a few seconds.
			pause = min(pause, rememberedTimeout)
		} else if limit > 0 && try >= limit {
			return fmt.Errorf("gave up after %d tries: %w", try, err)
		}

		level := slog.LevelWarn
		switch {
		case errors.Is(err, ErrOnlySelf): // normal for the first agent of a cluster
			level = slog.LevelDebug
		case try == 1 && !errors.Is(err, ErrNameTaken): // agents that start together miss each other at first
			level = slog.LevelInfo
		}
		attrs := []any{"try", try, "again_in", interval, "error", err}
		if level == slog.LevelWarn && p.lostAll() {
			attrs = append(attrs, "remedy", "if the others have new addresses: muster join ADDRESS, then correct retry_join, where a DNS name lasts longer")
		}
		p.log.throttled("join", level, "cannot join yet", attrs...)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		case <-p.ctx.Done():
			return errNotRunning
		}
	}
}

// maxNameDelay is how long a name in retry_join may take to list all servers.
const maxNameDelay = 5 * time.Minute

// hasCluster reports whether an agent that finds only itself may stop looking. A leader alone is no proof: a rebuilt
// server with bootstrap leads at once, and must still meet the servers that have the data.
func (p *Pool) hasCluster(waited time.Duration) bool {
	if p.cfg.HasLeader == nil || !p.cfg.HasLeader() {
		return false
	}
	return len(p.Members()) > 1 || waited >= maxNameDelay
}

// seesServer reports whether another server is known to be alive.
func (p *Pool) seesServer() bool {
	return slices.ContainsFunc(p.otherServers(), func(m Member) bool { return m.Status == Alive && !m.Remembered })
}

// JoinError returns why JoinForever has not joined yet. It is nil after a success, or if there is nobody to join.
func (p *Pool) JoinError() error {
	if err := p.joinErr.Load(); err != nil && !errors.Is(*err, ErrOnlySelf) {
		return *err
	}
	return nil
}

// syncWith exchanges the full member state with a target.
func (c *core) syncWith(list *memberlist.Memberlist, t target) error {
	if s, ok := c.transport.(interface{ SetZone(netip.Addr) }); ok && t.at.Addr().Zone() != "" { // memberlist does not support zones
		s.SetZone(t.at.Addr())
		t.at = netip.AddrPortFrom(t.at.Addr().WithZone(""), t.at.Port())
	}
	_, err := list.Join([]string{t.forJoin()})
	if err == nil {
		return nil
	}
	// memberlist wraps the error in a list of one and keeps only its text.
	text := strings.TrimPrefix(strings.Join(strings.Fields(err.Error()), " "), "1 error occurred: * ")
	if strings.Contains(text, ErrNameTaken.Error()) {
		return fmt.Errorf("%w: %s", ErrNameTaken, text)
	}
	if before, after, found := strings.Cut(text, ErrOtherDatacenter.Error()); found {
		return fmt.Errorf("%s%w%s", before, ErrOtherDatacenter, after)
	}
	if why := mismatchIn(text); why != "" {
		return &MismatchError{why, text}
	}
	return errors.New(text)
}

// isOwnAddr reports whether an address is this agent's. An agent that listens on all addresses would otherwise join
// itself at one that it does not advertise, and stop looking.
func (p *Pool) isOwnAddr(a netip.AddrPort) bool {
	if a == p.addr || a == p.bound {
		return true
	}
	if a.Port() != p.bound.Port() || !p.bound.Addr().IsUnspecified() {
		return false
	}
	return isHostAddr(a.Addr())
}

// resolve returns the distinct addresses for addrs, and an error for each entry that has none.
func (p *Pool) resolve(ctx context.Context, addrs []string) (found []netip.AddrPort, errs []error) {
	add := func(a netip.Addr, port uint16) {
		if at := netip.AddrPortFrom(a.Unmap(), port); !slices.Contains(found, at) {
			found = append(found, at)
		}
	}
	for _, s := range addrs {
		host, port, err := splitAddress(s, p.bound.Port())
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if a, err := netip.ParseAddr(host); err == nil {
			add(a, port)
			continue
		}
		ips, err := p.cfg.Resolve(ctx, host)
		if err == nil && len(ips) == 0 {
			err = errors.New("has no address")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s, err))
		}
		for _, a := range ips {
			add(a, port)
		}
	}
	return found, errs
}

// splitAddress parses host, host:port, an IPv6 address or [IPv6]:port.
func splitAddress(s string, defaultPort uint16) (string, uint16, error) {
	s = strings.TrimSpace(s)
	if at, err := netip.ParseAddrPort(s); err == nil && at.Port() > 0 { // first, or "[fe80::1%eth0]:8301" would get the zone "eth0]:8301"
		return at.Addr().String(), at.Port(), nil
	}
	if bare := strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"); bare != "" {
		if _, err := netip.ParseAddr(bare); err == nil {
			return bare, defaultPort, nil
		}
	}
	if s == "" {
		return "", 0, errors.New("an address to join is empty")
	}
	if !strings.ContainsAny(s, ":[]") {
		return s, defaultPort, nil
	}
	host, text, err := net.SplitHostPort(s)
	if err != nil {
		return "", 0, fmt.Errorf("address %q: %w", s, err)
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 || host == "" {
		return "", 0, fmt.Errorf("address %q is not host:port", s)
	}
	return host, uint16(port), nil
}

// rejoinEnough is how many saved members must answer. They know the others.
const rejoinEnough = 3

// rejoin contacts the members that were alive when this agent last ran.
func (p *Pool) rejoin() {
	known := slices.DeleteFunc(p.Members(), func(m Member) bool { return !m.Remembered })
	if p.running() == nil || len(known) == 0 {
		return
	}
	rand.Shuffle(len(known), func(i, j int) { known[i], known[j] = known[j], known[i] })
	joined := 0
	for group := range slices.Chunk(known, joinConcurrency) {
		ctx, cancel := context.WithTimeout(p.ctx, p.cfg.Timing.StreamTimeout)
		n, err := p.JoinMembers(ctx, group)
		cancel()
		if joined += n; joined >= rejoinEnough || p.ctx.Err() != nil {
			break
		}
		if err != nil {
			p.log.log(slog.LevelDebug, "saved members do not answer", "error", err)
		}
	}
	p.log.log(slog.LevelInfo, "contacted the saved members", "known", len(known), "answered", joined)
}

// lostAll reports whether this agent knows other members and none of them is alive.
func (p *Pool) lostAll() bool {
	others := slices.DeleteFunc(p.Members(), func(m Member) bool { return m.ID == p.cfg.ID })
	return len(others) > 0 && !slices.ContainsFunc(others, func(m Member) bool { return m.Status == Alive && !m.Remembered })
}
