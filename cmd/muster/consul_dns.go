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

// compared is what one side has to compare.
type compared struct {
	api    *client.Client
	hosts  []consul.Host
	keys   map[string]string
	dns    string // host:port
	domain string
}

func (s *compared) read(ctx context.Context, prefix string) (err error) {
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

// reachable replaces an address that stands for all by that of the HTTP API.
func (s *compared) reachable(address string) string {
	at, err := netip.ParseAddrPort(address)
	api, urlErr := url.Parse(s.api.Addr())
	if err != nil || urlErr != nil || !at.Addr().IsUnspecified() || api.Hostname() == "" {
		return address
	}
	return net.JoinHostPort(api.Hostname(), fmt.Sprint(at.Port()))
}

const (
	dnsAskers  = 16 // names at once
	dnsTimeout = 5 * time.Second
)

// askBoth returns the answers of both sides by name.
func askBoth(ctx context.Context, names []string, sides ...*compared) ([]map[string]string, error) {
	out := make([]map[string]string, len(sides))
	for n, side := range sides {
		r := &net.Resolver{PreferGo: true, StrictErrors: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: dnsTimeout}).DialContext(ctx, "tcp", side.dns) // whole answers
		}}
		answers, errs := make([]string, len(names)), make([]error, len(names))
		var asking sync.WaitGroup
		turn := make(chan struct{}, dnsAskers)
		for i, name := range names {
			turn <- struct{}{}
			asking.Go(func() {
				defer func() { <-turn }()
				answers[i], errs[i] = ask(ctx, r, name+side.domain)
			})
		}
		asking.Wait()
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

// ask returns the addresses of a name, and the ports of a service.
func ask(ctx context.Context, r *net.Resolver, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	var parts []string
	addresses, err := r.LookupNetIP(ctx, "ip", name)
	if err != nil && !noSuchName(err) {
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
	if err != nil && !noSuchName(err) {
		return "", err
	}
	var ports []string
	for _, srv := range records {
		ports = append(ports, fmt.Sprintf(":%d", srv.Port))
	}
	slices.Sort(ports)
	return strings.Join(append(parts, ports...), " "), nil
}

func noSuchName(err error) bool {
	e, is := errors.AsType[*net.DNSError](err)
	return is && e.IsNotFound
}
