package agent

import (
	"net/netip"
	"os"
	"reflect"
	"slices"

	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/sockets"
	"muster/cmd/internal/agent/internal/listeners"
	"muster/cmd/internal/config"
)

func (a *Agent) newListenerKeeper() *listeners.Keeper {
	return listeners.NewKeeper(keptAgent{a}, listeners.HostOf(a.opts.Network), a.logs.With("component", "listeners"))
}

// keptAgent implements [listeners.Agent].
type keptAgent struct{ a *Agent }

// Config implements listeners.Agent.
func (k keptAgent) Config() *config.Config { return k.a.config() }

// EvaluateTemplates implements listeners.Agent.
func (k keptAgent) EvaluateTemplates() error {
	a := k.a
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()

	old := a.config()
	next, err := old.WithCurrentAddrs()
	if err != nil {
		return err
	}

	// The zone announces the ports of encrypted DNS that have an address.
	if a.dns != nil && next.EncryptsDNS() && !reflect.DeepEqual(old.DNSConfig(), next.DNSConfig()) {
		if err := a.dns.Reload(a.dnsConfig(&next)); err != nil {
			return err
		}
	}

	for _, w := range next.Warnings[len(old.Warnings):] {
		a.logs.Warn("configuration", "warning", w)
	}

	a.cfg.Store(&next)
	return nil
}

// Listen implements listeners.Agent.
func (k keptAgent) Listen() []sockets.Status {
	a := k.a
	cfg := a.config()

	all := a.http.Listen(cfg.HTTPListen(), cfg.HTTPSListen())
	if a.dns == nil {
		return all
	}

	before := k.boundDNS()
	all = append(all, a.dns.Listen(a.dnsConfig(cfg))...)
	if !slices.Equal(before, k.boundDNS()) {
		a.dnsFiles.tell(a)
	}

	return all
}

func (k keptAgent) boundDNS() []netip.AddrPort {
	dns := k.a.dns
	overTLS, overHTTPS := dns.SecureAddrs()

	return slices.Concat(dns.Addrs(), dns.ContainerAddrs(), overTLS, overHTTPS, dns.QUICAddrs())
}

// FollowDNSFiles calls follow with the result of [Agent.DNSFiles], now and whenever DNS has bound or given up an
// address. follow owns the files. It replaces the function before, which is not running when this returns. It may be nil.
func (a *Agent) FollowDNSFiles(follow func([]*os.File, error)) {
	a.dnsFiles.mu.Lock()
	a.dnsFiles.follow = follow
	a.dnsFiles.mu.Unlock()

	a.dnsFiles.tell(a)
}

type dnsFilesFollower struct {
	mu     longlock.Mutex
	follow func([]*os.File, error)
}

func (f *dnsFilesFollower) tell(a *Agent) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.follow != nil {
		f.follow(a.DNSFiles())
	}
}
