//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"syscall"

	"muster/contrib/cluster/fleet"
)

// discovery is the [router] of an episode whose service is registered with muster or Consul.
type discovery struct {
	*program
	episode *episode
	index   string // of the last reply to ?passing
	session string
}

// host returns the agent of an instance. That is never the last client, which the caller asks.
func (d *discovery) host(i int) *fleet.Agent {
	hosts := d.Agents[:len(d.Agents)-1]
	return hosts[(d.episode.port+i)%len(hosts)]
}

func (d *discovery) id(i int) string { return fmt.Sprintf("%s-%d", d.episode.service(), i) }

func (d *discovery) definition(i int) map[string]any {
	e := d.episode
	usual := defaultInterval
	if d.name == consul {
		usual = slowInterval
	}

	check := d.check(e.address(i), cmp.Or(e.interval, usual))
	maps.Copy(check, e.variant.check)

	def := map[string]any{"id": d.id(i), "name": e.service(), "address": e.ip(i), "port": e.port, "check": check}
	if e.variant.guard != nil {
		def["guard"] = e.variant.guard
	}
	return def
}

// put sends a request to the agent of an instance. Go does not repeat a PUT if the agent has just closed an idle
// connection, so put does.
func (d *discovery) put(ctx context.Context, i int, path string, body, into any) error {
	err := d.Call(ctx, d.host(i), "PUT", path, body, into)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return d.Call(ctx, d.host(i), "PUT", path, body, into)
	}
	return err
}

func (d *discovery) start(ctx context.Context) error {
	for i := range d.episode.instances {
		if err := d.put(ctx, i, "/v1/agent/service/register", d.definition(i), nil); err != nil {
			return err
		}

		d.episode.atEnd(func() error {
			return d.put(ctx, i, "/v1/agent/service/deregister/"+d.id(i), nil, nil)
		})
	}
	return nil
}

func (d *discovery) url() string {
	return fmt.Sprintf("http://%s.service.consul.:%d/", d.episode.service(), d.episode.port)
}

func (d *discovery) listed() (set, error) { return askDNS(d.Last(), d.episode.service()) }

// passing makes a blocking query, as a program does that watches the service.
func (d *discovery) passing(ctx context.Context) (set, error) {
	url := d.Last().HTTP() + "/v1/health/service/" + d.episode.service() + "?passing&wait=5s&index=" + cmp.Or(d.index, "0")
	req, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		return 0, err
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()

	var entries []struct{ Service struct{ Address netip.Addr } }
	if err := json.NewDecoder(resp.Body).Decode(&entries); err != nil {
		return 0, fmt.Errorf("GET %s: %s: %w", url, resp.Status, err)
	}
	d.index = resp.Header.Get("X-Consul-Index")

	var passing set
	for _, entry := range entries {
		passing |= 1 << (entry.Service.Address.As4()[3] - firstIP)
	}
	return passing, nil
}

// createSession creates a session that depends on the check of the first instance.
func (d *discovery) createSession(ctx context.Context) error {
	def := map[string]any{"Checks": []string{"service:" + d.id(0)}}

	var created struct{ ID string }
	err := d.put(ctx, 0, "/v1/session/create", def, &created)
	d.session = created.ID
	return err
}

func (d *discovery) hasSession(ctx context.Context) (bool, error) {
	var found []struct{}
	err := d.Call(ctx, d.host(0), "GET", "/v1/session/info/"+d.session, nil, &found)
	return len(found) > 0, err
}
