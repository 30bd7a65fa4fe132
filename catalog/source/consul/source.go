package consul

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"reflect"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/tokenfile"
	"muster/catalog/source"
	"muster/catalog/state"
)

// Settings configure the sync of services and keys with a running Consul cluster.
type Settings struct {
	Address    string     `key:"address"`     // HTTP address of a Consul agent; empty turns the sync off
	Datacenter string     `key:"datacenter"`  // empty means that agent's datacenter
	Token      acl.Secret `key:"token"`       // optional; see also TokenFile
	TokenFile  string     `key:"token_file"`  // read when the sync starts
	CAFile     string     `key:"ca_file"`     // for HTTPS; empty means the system's CAs
	CertFile   string     `key:"cert_file"`   // client certificate for HTTPS
	KeyFile    string     `key:"key_file"`    //
	ServerName string     `key:"server_name"` // expected in the agent's certificate; empty means the host of Address
	// Keep is how long copies of Consul's services remain while Consul is unreachable.
	Keep time.Duration `key:"keep" least:"1m"`
	// KeysOfConsul are key prefixes that are copied from Consul. KeysOfMuster are copied to Consul.
	KeysOfConsul []string `key:"keys_of_consul"`
	KeysOfMuster []string `key:"keys_of_muster"`
}

// prefixes returns the prefixes that the sync copies.
func (c Settings) prefixes() (keys []KeyPrefix) {
	if c.Address == "" {
		return nil
	}
	for _, p := range c.KeysOfConsul {
		keys = append(keys, KeyPrefix{Prefix: p, Owner: OwnerConsul})
	}
	for _, p := range c.KeysOfMuster {
		keys = append(keys, KeyPrefix{Prefix: p, Owner: OwnerMuster})
	}
	return keys
}

// client returns a client for the configured Consul agent.
func (c Settings) client() (*client.Client, error) {
	trust := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName}
	if c.CAFile != "" {
		text, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("consul.ca_file: %w", err)
		}
		trust.RootCAs = x509.NewCertPool()
		if !trust.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("consul.ca_file: no certificate is in %s", c.CAFile)
		}
	}
	if c.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("consul.cert_file: %w", err)
		}
		trust.Certificates = []tls.Certificate{pair}
	}
	token := string(c.Token)
	if c.TokenFile != "" {
		inFile, err := tokenfile.Read(c.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("consul.token_file: %w", err)
		}
		token = inFile
	}
	return client.New(client.Config{Addr: c.Address, TLS: trust, Token: token, MaxConns: MaxConns})
}

// Server is the server that a Source runs on.
type Server interface {
	Snapshot() *state.Snapshot
	IsLeader() bool
}

// replica is the server's part of the raft cluster.
type replica interface {
	applier
	// Peers returns the addresses of all servers, in the form that /v1/status/leader has.
	Peers() []string
}

// Source runs a [Mirror] on the leader, and restarts it when its settings change. Every server needs one, even without
// settings, because the leader tidies up after a sync has ended.
type Source struct {
	server     Server
	raft       replica
	datacenter string
	settings   func() Settings

	loaded   Settings        // at the last Reload
	reloaded notify.Notifier // notified when the settings change
}

// NewSource returns the source for a server of a datacenter. raft must not pass its commands to [Source.Refuse].
// settings returns the current ones.
func NewSource(server Server, raft replica, datacenter string, settings func() Settings) *Source {
	return &Source{server: server, raft: raft, datacenter: datacenter, settings: settings, loaded: settings()}
}

// Spec implements [source.Source].
func (s *Source) Spec() source.Spec { return source.Spec{Kind: "consul", OnLeader: true} }

// Run implements [source.Source].
func (s *Source) Run(term context.Context, h *source.Handle) {
	for term.Err() == nil {
		changed := s.reloaded.Changed() // before the read, so that no change is missed
		set := s.settings()
		ctx, stop := context.WithCancel(term)
		var work sync.WaitGroup
		if set.Address != "" {
			work.Go(func() { s.mirror(ctx, set, h) })
		} else {
			work.Go(func() { tidyUp(ctx, s.raft, s.server.Snapshot, h.Logger) })
		}
		select {
		case <-changed:
		case <-term.Done():
		}
		stop()
		work.Wait()
	}
}

func (s *Source) mirror(ctx context.Context, set Settings, h *source.Handle) {
	h.Show("consul")
	defer h.Hide()
	api, err := set.client()
	if err != nil {
		h.MarkStale(err)
		h.Logger.Error("cannot sync services and keys with Consul", "error", err)
		<-ctx.Done()
		return
	}
	defer api.Close()
	New(Config{
		Consul: api, ConsulDatacenter: set.Datacenter, Datacenter: s.datacenter, Raft: s.raft, Snapshot: s.server.Snapshot,
		Servers: s.raft.Peers, Keep: set.Keep, Keys: set.prefixes(), Status: h, Logger: h.Logger,
	}).Run(ctx)
}

// recordsTimeout is how long a reload waits for the sync to record its settings.
const recordsTimeout = 5 * time.Second

// Reload implements [source.Source]. It restarts the sync if the settings differ.
func (s *Source) Reload(h *source.Handle) (changed string) {
	set := s.settings()
	if reflect.DeepEqual(s.loaded, set) {
		return ""
	}
	s.loaded = set
	s.reloaded.Notify()
	if s.server.IsLeader() { // an import that follows the reload must find the new owners
		ctx, cancel := context.WithTimeout(context.Background(), recordsTimeout)
		defer cancel()
		if !awaitRecords(ctx, s.server.Snapshot, set.prefixes(), set.Address != "") {
			h.Logger.Warn("the new settings of the sync with Consul are not in effect yet; see muster doctor before you import")
		}
	}
	return "sync with Consul"
}

// Copies implements [source.Source].
func (s *Source) Copies(*state.Snapshot, time.Time) []source.Copy { return nil }

// Refuse implements [source.Source]. It refuses writes to keys that Consul owns. The sync would overwrite them, and both
// systems could grant the same lock.
func (s *Source) Refuse(c command.Command) error {
	if set := s.settings(); set.Address != "" {
		if prefix, is := writesBelow(c, set.KeysOfConsul); is {
			return catalog.Errorf(catalog.Denied, "keys below %q belong to Consul (consul.keys_of_consul): write them at %s", prefix, set.Address)
		}
	}
	return nil
}
