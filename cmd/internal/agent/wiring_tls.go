package agent

import (
	"fmt"

	"muster/cmd/internal/config"
	"muster/consensus/certs"
	"muster/consensus/transport"
)

// tlsListeners are the listeners that can have certificates, in the order of [certStores.all].
var certDoors = []struct {
	name string
	open func(*config.Config) bool
	cfg  func(*config.Config) certs.Config
}{
	{"the server port", func(*config.Config) bool { return true }, (*config.Config).RPCCerts},
	{"https", func(c *config.Config) bool { return len(c.HTTPSListen()) > 0 }, (*config.Config).HTTPSCerts},
	{"dns", (*config.Config).EncryptsDNS, (*config.Config).DNSCerts},
}

// buildCerts loads the certificates of the doors that have them.
func (a *Agent) buildCerts(cfg *config.Config) error {
	stores, err := loadCerts(cfg)
	if err != nil {
		return err
	}
	for i, store := range stores {
		if store == nil {
			continue
		}
		for _, w := range store.Warnings() {
			a.logs.Warn("certificates", "of", certDoors[i].name, "warning", w)
		}
	}
	a.rpcCerts, a.httpsCerts, a.dnsCerts = stores[0], stores[1], stores[2]
	return nil
}

// loadCerts reads the certificates of all listeners.
func loadCerts(cfg *config.Config) ([]*certs.Store, error) {
	stores := make([]*certs.Store, len(certDoors))
	for i, d := range certDoors {
		c := d.cfg(cfg)
		if !c.On() || !d.open(cfg) {
			continue
		}
		var err error
		if stores[i], err = certs.New(c); err != nil {
			return nil, fmt.Errorf("tls of %s: %w", d.name, err)
		}
	}
	return stores, nil
}

// prepare reads the certificates of a new configuration. They take effect when the returned changes are committed.
func (a *Agent) prepareCerts(next *config.Config) ([]*certs.Change, error) {
	var changes []*certs.Change
	for i, store := range []*certs.Store{a.rpcCerts, a.httpsCerts, a.dnsCerts} {
		if store == nil {
			continue
		}
		d := certDoors[i]
		change, err := store.Prepare(d.cfg(next))
		if err != nil {
			return nil, fmt.Errorf("tls of %s: %w", d.name, err)
		}
		for _, w := range change.Warnings() {
			a.logs.Warn("certificates", "of", d.name, "warning", w)
		}
		changes = append(changes, change)
	}
	return changes, nil
}

func (a *Agent) transportConfig(cfg *config.Config, addr string) transport.Config {
	c := transport.Config{
		Addr: addr, Logger: a.logs.With("component", "transport"),
		FirstByteTimeout: cfg.Limits.RPCHandshakeTimeout, HandshakeTimeout: cfg.Limits.RPCHandshakeTimeout,
		MaxPerSource: cfg.Limits.RPCMaxConnsPerClient, Dial: a.dial,
	}
	if a.rpcCerts != nil {
		c.TLS = a.rpcCerts
	}
	return c
}
