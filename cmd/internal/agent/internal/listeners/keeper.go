// Package listeners keeps the agent's DNS and HTTP listening on those of their configured addresses that the host has.
//
// An address may come after the agent. Docker starts after name resolution, so its bridge always does. The rule is the
// same for every listener: when the host's interfaces change, the agent evaluates its templates again and binds what is
// missing. Until then it says what it lacks.
package listeners

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/bridges"
	"muster/cmd/internal/config"
)

const (
	// pollInterval is the time between two looks if nothing announces the next change: the system reports no changes of
	// interfaces, or another program has a port.
	pollInterval = time.Second
	// slowInterval is that time otherwise. A template may also depend on routes, which nothing announces.
	slowInterval = 30 * time.Second
	// minPause limits the looks while many containers start.
	minPause = 20 * time.Millisecond
)

// Agent is the agent whose listeners are kept. The Keeper never calls two methods at once.
type Agent interface {
	// Config returns the running configuration.
	Config() *config.Config
	// EvaluateTemplates gives the running configuration the current results of its templates.
	EvaluateTemplates() error
	// Listen makes the servers listen on the addresses of the running configuration, and returns the status of each.
	Listen() []sockets.Status
}

// Host shows the interfaces of the agent's host.
type Host interface {
	// Prefixes lists the host's addresses.
	Prefixes() ([]netip.Prefix, error)
	// Watch calls changed after each change of an interface or an address, until ctx ends or it fails. It also calls it
	// once when the watch is in place. It returns [errors.ErrUnsupported] if the system reports no changes.
	Watch(ctx context.Context, changed func()) error
}

// Keeper follows the host's interfaces for one agent.
type Keeper struct {
	agent Agent
	host  Host
	log   *slog.Logger

	wake     chan struct{}
	missing  atomic.Pointer[map[string]error]
	watching atomic.Bool // the host announces its changes

	// Only Look and Run use these.
	listening   map[string]bool // nil before the first look
	mayChange   bool            // a later look may find something else
	failing     bool            // an address is missing although the host has it
	evaluatedAt time.Time
	evaluatedOn []netip.Prefix // the host's addresses at that time
	templateErr error
}

// NewKeeper returns a Keeper that has not looked yet.
func NewKeeper(agent Agent, host Host, log *slog.Logger) *Keeper {
	return &Keeper{agent: agent, host: host, log: log, wake: make(chan struct{}, 1)}
}

// Missing returns why the agent does not listen, by "PROTOCOL ADDRESS" or "KEY TEMPLATE".
func (k *Keeper) Missing() map[string]error {
	if missing := k.missing.Load(); missing != nil {
		return maps.Clone(*missing)
	}

	return nil
}

// Wake makes Run look soon. It does not block.
func (k *Keeper) Wake() {
	select {
	case k.wake <- struct{}{}:
	default: // it is awake already
	}
}

// Run looks after each change until ctx ends. Call Look once before.
func (k *Keeper) Run(ctx context.Context) {
	// An agent on loopback or on a wildcard has nothing to follow, until a reload gives it something.
	for !k.mayChange {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
			k.Look()
		}
	}

	watched := make(chan struct{})
	defer func() { <-watched }()
	go func() {
		defer close(watched)
		k.watch(ctx)
	}()

	for wait.SleepOrWake(ctx, k.interval(), k.wake) == nil {
		k.Look()
		_ = wait.Sleep(ctx, minPause) // the next sleep notices the end
	}
}

func (k *Keeper) interval() time.Duration {
	if k.watching.Load() && !k.failing {
		return slowInterval
	}

	return pollInterval
}

// watch wakes Run after each change of the host's interfaces. Run polls while that does not work.
func (k *Keeper) watch(ctx context.Context) {
	for {
		err := k.host.Watch(ctx, func() {
			k.watching.Store(true)
			k.Wake()
		})
		if ctx.Err() != nil || errors.Is(err, errors.ErrUnsupported) {
			return
		}

		k.watching.Store(false)
		k.Wake()
		k.log.Debug("cannot watch the host's interfaces, so the agent polls them", "error", err)

		if wait.Sleep(ctx, slowInterval) != nil {
			return
		}
	}
}

// Look makes the agent listen on what the host has now, and logs what has changed.
func (k *Keeper) Look() {
	k.evaluateTemplates()
	cfg := k.agent.Config()

	listening := map[string]bool{}
	missing := map[string]error{}
	k.mayChange = cfg.HasListenTemplates() || len(cfg.DNSContainerListen()) > 0 // new bridges must be admitted
	k.failing = false
	for _, s := range k.agent.Listen() {
		what := s.Protocol + " " + s.Address
		k.mayChange = k.mayChange || s.Err != nil || sockets.MayGo(s.Address)

		if s.Err != nil {
			missing[what] = s.Err
			k.failing = k.failing || !endsWithAChange(s.Err)
			continue
		}

		listening[what] = true
		if k.listening != nil && !k.listening[what] { // the agent logs the first ones, with their ports
			k.log.Info("listening", "protocol", s.Protocol, "address", s.Address)
		}
	}

	for _, t := range cfg.EmptyTemplates() {
		missing[t.Key+" "+t.Text] = sockets.ErrAbsent
	}
	if k.templateErr != nil {
		missing["the new addresses of templates"] = k.templateErr
	}

	k.logLosses(listening, missing)
	k.listening = listening
	k.missing.Store(&missing)
}

// endsWithAChange reports whether only a change of the host's interfaces can end an error.
func endsWithAChange(err error) bool {
	return errors.Is(err, sockets.ErrAbsent) || errors.Is(err, bridges.ErrKeptOut)
}

// logLosses logs each address once when it goes missing, or when the agent gives it up.
func (k *Keeper) logLosses(listening map[string]bool, missing map[string]error) {
	before := k.Missing()
	for _, what := range slices.Sorted(maps.Keys(missing)) {
		why := missing[what]
		switch {
		case before[what] != nil && why.Error() == before[what].Error(): // logged already
		case errors.Is(why, bridges.ErrKeptOut):
			k.log.Error("containers get no DNS", "on", what, "why", why, "remedy", bridges.Remedy)
		default:
			k.log.Warn("not listening yet, and the agent keeps trying", "on", what, "why", why)
		}
	}

	for _, what := range slices.Sorted(maps.Keys(k.listening)) {
		if !listening[what] && missing[what] == nil {
			k.log.Info("no longer listening, because the configuration does not give this address now", "on", what)
		}
	}
}

// evaluateTemplates evaluates the templates if their results may have changed. That is not cheap: it asks the kernel
// about each interface, and some functions run a program.
func (k *Keeper) evaluateTemplates() {
	if !k.agent.Config().HasListenTemplates() {
		k.templateErr = nil
		return
	}

	prefixes, err := k.host.Prefixes()
	if err != nil {
		k.templateErr = fmt.Errorf("list the host's addresses: %w", err)
		return
	}

	// Each container brings an interface with a link-local address.
	prefixes = slices.DeleteFunc(prefixes, func(p netip.Prefix) bool { return p.Addr().Is6() && p.Addr().IsLinkLocalUnicast() })
	if slices.Equal(prefixes, k.evaluatedOn) && time.Since(k.evaluatedAt) < slowInterval {
		return
	}

	k.evaluatedOn = prefixes
	k.evaluatedAt = time.Now()
	k.templateErr = k.agent.EvaluateTemplates()
}
