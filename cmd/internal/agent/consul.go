package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"reflect"
	"strings"
	"sync"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/source"
	"muster/catalog/source/consul"
	"muster/cmd/internal/config"
	"muster/consensus"
)

// consulSync keeps the catalog in line with a running Consul while this server leads, by the settings of the moment.
type consulSync struct {
	*Agent
	mu      sync.Mutex
	changed chan struct{} // closed when the settings change
}

// set takes in new settings.
func (s *consulSync) set(old, next *config.Config) (news bool) {
	if reflect.DeepEqual(old.Consul, next.Consul) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
	return true
}

// run works for one term of this leader.
func (s *consulSync) run(term context.Context) {
	for term.Err() == nil {
		s.mu.Lock()
		changed, cfg := s.changed, s.config()
		s.mu.Unlock()
		ctx, stop := context.WithCancel(term)
		var work sync.WaitGroup
		if cfg.Consul.Address != "" {
			work.Go(func() { s.mirror(ctx, cfg) })
		}
		select {
		case <-changed:
		case <-term.Done():
		}
		stop()
		work.Wait()
	}
}

func (s *consulSync) mirror(ctx context.Context, cfg *config.Config) {
	source := s.sources.Add(source.Consul, "consul")
	defer s.sources.Remove(source)
	log := s.logs.With("component", "consul")
	api, err := consulClient(&cfg.Consul)
	if err != nil {
		source.Behind(err)
		log.Error("services and keys are not copied from and to Consul", "error", err)
		<-ctx.Done()
		return
	}
	defer api.Close()
	var keys []consul.KeyPrefix
	for _, p := range cfg.Consul.KeysOfConsul {
		keys = append(keys, consul.KeyPrefix{Prefix: p, Owner: consul.OwnerConsul})
	}
	for _, p := range cfg.Consul.KeysOfMuster {
		keys = append(keys, consul.KeyPrefix{Prefix: p, Owner: consul.OwnerMuster})
	}
	consul.New(consul.Config{
		Consul: api, ConsulDatacenter: cfg.Consul.Datacenter, Datacenter: cfg.Datacenter, Raft: s.replica, Snapshot: s.state.Snapshot,
		Keep: cfg.Consul.Keep, Keys: keys, Source: source, Logger: log,
	}).Run(ctx)
}

// consulClient returns a client of the agent of Consul that the settings name.
func consulClient(c *config.Consul) (*client.Client, error) {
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
		text, err := os.ReadFile(c.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("consul.token_file: %w", err)
		}
		token = strings.TrimSpace(string(text))
	}
	return client.New(client.Config{Addr: c.Address, TLS: trust, Token: token, MaxConns: consul.MaxConns})
}

// writes is this server's raft member for all but the sync with Consul: it refuses to write keys that Consul owns. They would be
// overwritten, and a lock on them could be held on both sides.
type writes struct {
	*consensus.Replica
	config func() *config.Config
}

func (w writes) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	consulVar := w.config().Consul
	if consulVar.Address != "" {
		if prefix, is := consul.Writes(c, consulVar.KeysOfConsul); is {
			return command.Result{}, catalog.Errorf(catalog.Denied, "keys below %q belong to Consul (consul.keys_of_consul): write them at %s", prefix, consulVar.Address)
		}
	}
	return w.Replica.Apply(ctx, c)
}
