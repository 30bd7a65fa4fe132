package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/source"
	"muster/catalog/source/consul"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/config"
	"muster/consensus"
)

// consulSync synchronizes the catalog with a running Consul while this server is the leader. It restarts when its
// settings change.
type consulSync struct {
	node     *cluster.Node
	sources  *source.Registry
	log      *slog.Logger
	settings notify.Notifier // notified when the Consul settings change
}

// reconfigure restarts the sync if the Consul settings differ, and reports whether they do.
func (s *consulSync) reconfigure(old, next *config.Config) bool {
	if reflect.DeepEqual(old.Consul, next.Consul) {
		return false
	}
	s.settings.Notify()
	if s.node.IsLeader() { // an import that follows the reload must find the new owners
		ctx, cancel := context.WithTimeout(context.Background(), recordsTimeout)
		defer cancel()
		if !consul.AwaitRecords(ctx, s.node.State.Snapshot, prefixesOf(&next.Consul), next.Consul.Address != "") {
			s.log.Warn("the new settings of the sync with Consul are not in effect yet; see muster doctor before you import")
		}
	}
	return true
}

// recordsTimeout is how long a reload waits for the sync to record its settings.
const recordsTimeout = 5 * time.Second

// prefixesOf returns the prefixes that the sync copies.
func prefixesOf(c *config.Consul) (keys []consul.KeyPrefix) {
	if c.Address == "" {
		return nil
	}
	for _, p := range c.KeysOfConsul {
		keys = append(keys, consul.KeyPrefix{Prefix: p, Owner: consul.OwnerConsul})
	}
	for _, p := range c.KeysOfMuster {
		keys = append(keys, consul.KeyPrefix{Prefix: p, Owner: consul.OwnerMuster})
	}
	return keys
}

// run synchronizes for one term of leadership.
func (s *consulSync) run(term context.Context) {
	for term.Err() == nil {
		changed := s.settings.Changed() // before the read, so that no change is missed
		cfg := s.node.Config()
		ctx, stop := context.WithCancel(term)
		var work sync.WaitGroup
		if cfg.Consul.Address != "" {
			work.Go(func() { s.mirror(ctx, cfg) })
		} else {
			work.Go(func() { consul.Off(ctx, s.node.Replica, s.node.State.Snapshot, s.log) })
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
	src := s.sources.Add(source.Consul, "consul")
	defer s.sources.Remove(src)
	api, err := consulClient(&cfg.Consul)
	if err != nil {
		src.MarkStale(err)
		s.log.Error("cannot sync services and keys with Consul", "error", err)
		<-ctx.Done()
		return
	}
	defer api.Close()
	consul.New(consul.Config{
		Consul: api, ConsulDatacenter: cfg.Consul.Datacenter, Datacenter: cfg.Datacenter, Raft: s.node.Replica, Snapshot: s.node.State.Snapshot,
		Keep: cfg.Consul.Keep, Keys: prefixesOf(&cfg.Consul), Source: src, Logger: s.log,
	}).Run(ctx)
}

// consulClient returns a client for the configured Consul agent.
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

// consulKeyFilter wraps the replica for every writer except the Consul sync, and refuses writes to keys that Consul
// owns. The sync would overwrite such writes, and both systems could grant the same lock.
type consulKeyFilter struct {
	*consensus.Replica
	config func() *config.Config
}

func (w consulKeyFilter) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	cfg := w.config().Consul
	if cfg.Address != "" {
		if prefix, is := consul.Writes(c, cfg.KeysOfConsul); is {
			return command.Result{}, catalog.Errorf(catalog.Denied, "keys below %q belong to Consul (consul.keys_of_consul): write them at %s", prefix, cfg.Address)
		}
	}
	return w.Replica.Apply(ctx, c)
}
