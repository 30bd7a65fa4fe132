// Package address keeps an agent at an address of its host. It saves the address, notices when the host loses it or gets
// a better one, and finds the configuration with which the agent continues. It also explains why a port cannot be bound.
//
// Only the host can tell. Its connections to the servers continue from the new address, so its lease stays valid, and to
// a server that looks the same as NAT.
package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/bits"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
)

// interval is the time between two looks at the host's addresses.
const interval = time.Second

// Agent is the agent whose address is watched.
type Agent interface {
	// Bind returns an error unless a socket can be bound to an address.
	Bind(netip.Addr) error
	// Reaches reports whether a peer's host answers a connection from an address.
	Reaches(ctx context.Context, from netip.Addr, peer netip.AddrPort) bool
	// SetStranded is called at each look while an address is gone and the agent cannot move. The zero Addr ends that.
	SetStranded(gone netip.Addr) error
}

// Watcher follows the host's addresses for one agent.
type Watcher struct {
	Running *config.Config // with its AddrChoice
	Host    hostaddr.Host
	// Load reads the configuration as a start does, which chooses the address again.
	Load   func() (config.Config, error)
	Agent  Agent
	Logger *slog.Logger
	// OnlyServer reports whether the agent is a server that needs no other to lead. nil means that it is not.
	OnlyServer func() bool
	Beat       *wait.Beat // may be nil

	changes  changes
	before   hostaddr.Addrs // the host's addresses at the last look that missed none
	misses   int            // looks since then
	calm     int            // looks since the host's addresses have changed
	trial    trial
	saved    []byte // the record in the data directory
	reported string // the last problem in the log
	missing  atomic.Pointer[string]
}

// Missing says why the agent has no address now, or returns "". It is safe for concurrent use.
func (w *Watcher) Missing() string {
	if why := w.missing.Load(); why != nil {
		return *why
	}
	return w.Running.NoAddress
}

// Run returns the configuration for a new address. It returns nil when ctx ends.
func (w *Watcher) Run(ctx context.Context) *config.Config {
	w.before = w.Running.AddrChoice.Seen
	if r, err := hostaddr.ReadRecord(w.Running.DataDir); err == nil { // otherwise the first look writes it
		w.saved = r.File()
	}

	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { w.watchHost(ctx) })

	for {
		next, err := w.look(ctx)
		if next != nil {
			return next
		}
		w.report(err)

		if w.awaitLook(ctx, err == nil && w.misses == 0) != nil {
			return nil
		}
	}
}

// awaitLook waits until the next look is due. An agent that is not settled counts its looks as time, so it gets each
// after a whole interval. A settled one skips those at which nothing has changed.
func (w *Watcher) awaitLook(ctx context.Context, settled bool) error {
	if !settled {
		return wait.Sleep(ctx, interval)
	}

	for began := time.Now(); ; {
		if err := w.Beat.Tick(ctx, interval); err != nil {
			return err
		}

		mustChoose := w.Running.AddrChoice.Interim && isTimeToChoose(w.calm+1)
		if w.changes.take() || mustChoose || time.Since(began) >= restInterval {
			return nil
		}
		w.calm++
	}
}

// report logs a problem once.
func (w *Watcher) report(err error) {
	switch {
	case err == nil:
		w.reported = ""
	case err.Error() == w.reported:
	case w.Running.Waits():
		w.reported = err.Error()
		w.Logger.Warn("the agent waits for an address, and answers DNS from its saved copy", "reason", err)
	default:
		w.reported = err.Error()
		w.Logger.Error("this agent cannot follow the host's address", "error", err)
	}
}

// look compares the host's addresses with those of the agent. It returns a configuration if the agent must move.
func (w *Watcher) look(ctx context.Context) (*config.Config, error) {
	host, err := w.Host.Addrs()
	if err != nil {
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	if w.Running.Waits() {
		return w.awaitAddress(ctx)
	}

	// An address that the host never had is not gone: it belongs to a NAT gateway.
	for _, a := range clusterAddrs(w.Running) {
		if w.before.Has(a) && !host.Has(a) {
			return w.replace(ctx, a, host)
		}
	}

	if err := w.resume(); err != nil {
		return nil, err
	}
	w.calm++
	if !slices.Equal(host.Where(isGlobal), w.before.Where(isGlobal)) {
		w.calm = 0
	}
	w.before = host

	if err := w.remember(host); err != nil {
		return nil, err
	}
	if w.Running.AddrChoice.Interim && isTimeToChoose(w.calm) {
		return w.improve()
	}
	return nil, nil
}

// isGlobal leaves out the link-local addresses, which come and go with each container.
func isGlobal(a hostaddr.Addr) bool { return a.IP().IsGlobalUnicast() }

// isOnNetwork reports whether other hosts may reach an address.
func isOnNetwork(a hostaddr.Addr) bool {
	return isGlobal(a) && (a.Kind == hostaddr.Ordinary || a.Kind == hostaddr.Floating)
}

// isTimeToChoose reports whether an agent at an interim address chooses again. A route or a name may follow an address
// at any time. But a choice loads all files, so it becomes rarer: the number of calm looks must be a power of two.
func isTimeToChoose(calm int) bool { return bits.OnesCount(uint(calm)) <= 1 }

// awaitAddress is a look of an agent that has started without an address.
func (w *Watcher) awaitAddress(ctx context.Context) (*config.Config, error) {
	next, err := w.choose(ctx)
	if err != nil {
		w.missing.Store(new(err.Error()))
		return nil, err
	}

	w.Logger.Info("the host has an address, and the agent restarts there", "address", next.AdvertiseAddr.String())
	return next, nil
}

// replace is a look of an agent whose address is gone.
func (w *Watcher) replace(ctx context.Context, gone netip.Addr, host hostaddr.Addrs) (*config.Config, error) {
	next, err := w.choose(ctx)
	if err == nil && slices.Contains(clusterAddrs(next), gone) {
		err = fmt.Errorf("the configuration names %s: correct it", gone)
	}
	if err == nil {
		w.Logger.Warn("the host has a new address, and the agent restarts there", "gone", gone.String(), "address", next.AdvertiseAddr.String())
		return next, nil
	}

	// A DHCP client may remove an address and add it again.
	w.misses++
	if w.misses == 1 {
		return nil, nil
	}

	w.missing.Store(new(err.Error()))

	// Stranding keeps other hosts away from the lost address. An only server without a network answers no other host, so
	// it would only take the names from its own programs.
	if w.OnlyServer != nil && w.OnlyServer() && !slices.ContainsFunc(host, isOnNetwork) {
		return nil, errors.Join(err, w.Agent.SetStranded(netip.Addr{}))
	}

	err = fmt.Errorf("%s is gone, so this node's services are out of DNS: %w", gone, err)
	return nil, errors.Join(err, w.Agent.SetStranded(gone))
}

// resume ends what replace has begun, because the host has all addresses of the agent.
func (w *Watcher) resume() error {
	if w.misses > 1 {
		if err := w.Agent.SetStranded(netip.Addr{}); err != nil {
			return err
		}
		w.missing.Store(nil)
		w.Logger.Info("the host has this agent's address again")
	}

	w.misses = 0
	w.trial = trial{}
	return nil
}

// improve is a look of an agent at an interim address.
func (w *Watcher) improve() (*config.Config, error) {
	next, err := w.Load()
	switch {
	case err != nil:
		return nil, err
	case next.AddrChoice.Configured != w.Running.AddrChoice.Configured: // an edit waits for the operator's restart
		return nil, nil
	case next.Waits():
		return nil, errors.New(next.NoAddress)
	case slices.Equal(clusterAddrs(&next), clusterAddrs(w.Running)) && next.SerfWANAddr == w.Running.SerfWANAddr:
		return nil, nil
	}
	if err := w.Agent.Bind(next.BindAddr); err != nil {
		return nil, err
	}

	w.Logger.Warn("the host has a new address, and the agent restarts there", "was", w.Running.AdvertiseAddr.String(), "address", next.AdvertiseAddr.String())
	return &next, nil
}

// choose returns a configuration with an address that the host has, or else why there is none.
func (w *Watcher) choose(ctx context.Context) (*config.Config, error) {
	next, err := w.Load()
	if err != nil {
		return nil, err
	}

	if standIn := w.trial.look(ctx, next.AddrChoice.Trial, w.Running.AddrChoice.Record, w.Agent); standIn.IsValid() {
		record := next.AddrChoice.Record
		record.StandIn = standIn
		if err := w.save(record); err != nil {
			return nil, err
		}
		if next, err = w.Load(); err != nil {
			return nil, err
		}
	}

	if next.Waits() {
		return nil, errors.New(next.NoAddress)
	}
	if err := w.Agent.Bind(next.BindAddr); err != nil {
		return nil, err
	}
	return &next, nil
}

// remember saves the agent's address, with the others that the host has now.
func (w *Watcher) remember(host hostaddr.Addrs) error {
	choice := w.Running.AddrChoice
	record := choice.Record
	if own, has := host.Find(choice.Addr); has && own.IP() == record.Own.Addr() {
		record.Beside = record.At(own, host).Beside
	}

	if !record.Own.IsValid() && len(record.Templates) == 0 {
		return nil
	}
	return w.save(record)
}

func (w *Watcher) save(r hostaddr.Record) error {
	file := r.File()
	if bytes.Equal(file, w.saved) {
		return nil
	}

	if err := r.Save(w.Running.DataDir); err != nil {
		return fmt.Errorf("save the agent's address: %w", withoutPath(err))
	}
	w.saved = file
	return nil
}

// withoutPath drops the name of a temporary file from an error, because it differs at each attempt.
func withoutPath(err error) error {
	if cause, is := errors.AsType[syscall.Errno](err); is {
		return cause
	}
	return err
}

// clusterAddrs returns the addresses at which other agents reach this one.
func clusterAddrs(c *config.Config) []netip.Addr {
	return []netip.Addr{c.AdvertiseAddr, c.BindAddr, c.SerfLANListen().Addr()}
}
