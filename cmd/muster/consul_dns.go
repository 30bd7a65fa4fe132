package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog/client"
	"muster/catalog/source/consul"
)

// compareSide holds the data of one side of a comparison, muster or Consul.
type compareSide struct {
	api    *client.Client
	hosts  []consul.Host
	keys   map[string]string
	dns    string // host:port
	domain string
}

func (s *compareSide) read(ctx context.Context, prefix string) (err error) {
	if s.hosts, err = consul.Read(ctx, s.api); err != nil {
		return fmt.Errorf("%s: %w", s.api.Addr(), err)
	}
	if s.keys, err = consul.ReadKeys(ctx, s.api, prefix); err != nil {
		return fmt.Errorf("%s: %w", s.api.Addr(), err)
	}
	answer, err := s.api.Raw(ctx, "/v1/agent/self", nil, 1<<20)
	if err != nil {
		return fmt.Errorf("%s: %w", s.api.Addr(), err)
	}
	var self struct {
		DebugConfig struct {
			DNSAddrs  []string
			DNSDomain string
		}
	}
	if err := json.Unmarshal(answer.Body, &self); err != nil {
		return fmt.Errorf("%s: the agent does not say where its DNS is: %w", s.api.Addr(), err)
	}
	s.domain = strings.TrimSuffix(self.DebugConfig.DNSDomain, ".") + "."
	for _, at := range self.DebugConfig.DNSAddrs {
		if address, is := strings.CutPrefix(at, "tcp://"); is {
			s.dns = s.reachable(address)
			return nil
		}
	}
	return fmt.Errorf("%s: the agent serves no DNS", s.api.Addr())
}

// reachable replaces a wildcard address by the host of the HTTP API.
func (s *compareSide) reachable(address string) string {
	at, err := netip.ParseAddrPort(address)
	api, urlErr := url.Parse(s.api.Addr())
	if err != nil || urlErr != nil || !at.Addr().IsUnspecified() || api.Hostname() == "" {
		return address
	}
	return net.JoinHostPort(api.Hostname(), fmt.Sprint(at.Port()))
}

const (
	maxDNSLookups = 16 // names resolved concurrently
	dnsTimeout    = 5 * time.Second
)

// resolveOnAll resolves names on each side, and returns one map from name to answer per side.
func resolveOnAll(ctx context.Context, names []string, sides ...*compareSide) ([]map[string]string, error) {
	out := make([]map[string]string, len(sides))
	for n, side := range sides {
		r := &net.Resolver{PreferGo: true, StrictErrors: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: dnsTimeout}).DialContext(ctx, "tcp", side.dns) // TCP avoids truncation
		}}
		answers, errs := make([]string, len(names)), make([]error, len(names))
		var wg sync.WaitGroup
		slots := make(chan struct{}, maxDNSLookups)
		for i, name := range names {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				answers[i], errs[i] = resolveName(ctx, r, name+side.domain)
			})
		}
		wg.Wait()
		if err := errors.Join(errs...); err != nil {
			return nil, fmt.Errorf("DNS of %s at %s: %w", side.api.Addr(), side.dns, err)
		}
		out[n] = map[string]string{}
		for i, name := range names {
			out[n][strings.TrimSuffix(name, ".")] = answers[i]
		}
	}
	return out, nil
}

// resolveName returns the sorted addresses of a name, followed by the SRV ports if it names a service.
func resolveName(ctx context.Context, r *net.Resolver, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	var parts []string
	addresses, err := r.LookupNetIP(ctx, "ip", name)
	if err != nil && !isNotFound(err) {
		return "", err
	}
	for _, a := range addresses {
		parts = append(parts, a.Unmap().String())
	}
	slices.Sort(parts)
	parts = slices.Compact(parts)
	if !strings.Contains(name, ".service.") {
		return strings.Join(parts, " "), nil
	}
	_, records, err := r.LookupSRV(ctx, "", "", name)
	if err != nil && !isNotFound(err) {
		return "", err
	}
	var ports []string
	for _, srv := range records {
		ports = append(ports, fmt.Sprintf(":%d", srv.Port))
	}
	slices.Sort(ports)
	return strings.Join(append(parts, ports...), " "), nil
}

func isNotFound(err error) bool {
	e, is := errors.AsType[*net.DNSError](err)
	return is && e.IsNotFound
}
