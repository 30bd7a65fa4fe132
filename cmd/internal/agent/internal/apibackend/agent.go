// Package apibackend implements the interfaces that package httpapi declares, on top of the agent's components. Each
// type lists the components it uses; the agent's wiring fills them in.
package apibackend

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/consensus/enroll"
	"muster/consensus/federation"
	"muster/consensus/gossip"
	"muster/consensus/leader"
	"muster/consensus/rpc"
)

// Build identifies the running program.
type Build struct{ Version, Revision, Date string }

// Agent implements httpapi.Agent.
type Agent struct {
	Process
	Node      *cluster.Node
	Forwarder *rpc.Forwarder
	Reporter  *Reporter
}

// Process is the running agent as a whole.
type Process interface {
	Reload() (changed string, err error)
	Leave(context.Context) error
}

// Self implements httpapi.Agent.
func (a *Agent) Self() httpapi.Self {
	cfg, build := a.Node.Config(), a.Reporter.Build
	self := httpapi.Self{
		Node: a.Node.Row(), Server: cfg.Server, Version: build.Version, Revision: build.Revision, BuildDate: build.Date,
		Stats: a.Reporter.Stats(), Datacenters: a.Reporter.datacenters(),
	}
	self.Settings = cfg.Settings(self.Node.ID)
	if c, ok := a.Node.LAN.Coordinate(); ok {
		self.Coord = (*catalog.Coordinate)(&c)
	}
	return self
}

// Reload implements httpapi.Agent.
func (a *Agent) Reload(context.Context) (string, error) { return a.Process.Reload() }

// protocolVersion must be the same on all agents of a cluster.
const protocolVersion = "1"

func (a *Agent) pool(wan bool) (*gossip.Pool, error) {
	switch {
	case !wan:
		return a.Node.LAN, nil
	case a.Node.WAN == nil:
		return nil, catalog.Errorf(catalog.Invalid, "this agent is in no WAN pool: ask a server that has a serf_wan port")
	}
	return a.Node.WAN, nil
}

// Members implements httpapi.Agent.
func (a *Agent) Members(wan bool) ([]api.AgentMember, error) {
	if wan && a.Node.WAN == nil {
		return nil, nil // like a Consul client, which is not in the WAN pool either
	}
	pool, err := a.pool(wan)
	if err != nil {
		return nil, err
	}

	// An agent that waits for its address has not started gossip. Like any agent before its join, it knows only itself.
	if cfg := a.Node.Config(); cfg.Waits() && !wan {
		return []api.AgentMember{apiMember(&gossip.Member{
			Name: cfg.NodeName, ID: a.Node.ID, Datacenter: cfg.Datacenter, Server: cfg.Server, Build: a.Reporter.Build.Version,
			Addr: cfg.AdvertiseAddr, Port: uint16(cfg.Ports.SerfLAN), Status: gossip.Alive,
			RPC: netip.AddrPortFrom(cfg.AdvertiseAddr, uint16(cfg.Ports.Server)),
		})}, nil
	}

	var out []api.AgentMember
	for _, m := range pool.Members() {
		shown := apiMember(&m)
		if m.Server && !wan && m.Tags[leader.TagState] == "" { // tags in the WAN pool stay as they were at the start
			shown.Tags[api.TagEmpty] = "1"
		}

		out = append(out, shown)
	}
	return out, nil
}

// apiMember converts a member and adds the tags that Consul's clients expect.
func apiMember(m *gossip.Member) api.AgentMember {
	tags := map[string]string{"role": "node", "dc": m.Datacenter, "id": m.ID, "vsn": protocolVersion, "acls": "0"}
	for _, own := range []string{leader.TagNoServer, cluster.TagTLS, api.TagACL, enroll.Tag, enroll.StepTag} {
		if m.Tags[own] != "" {
			tags[own] = m.Tags[own]
		}
	}
	if e := m.Encryption.String(); e != "" {
		tags[api.TagEncryption] = e
	}
	if m.TooOld() {
		tags[api.TagTooOld] = "1"
	}
	if m.Mismatch != "" {
		tags[api.TagMismatch] = string(m.Mismatch)
	}
	if m.Server {
		tags["role"] = "consul"
		tags["port"] = strconv.Itoa(int(m.RPC.Port()))
		if m.Expect > 0 {
			tags["expect"] = strconv.Itoa(m.Expect)
		}
		if leader.IsDev(*m) {
			tags[api.TagDev] = "1"
		}
		if h := m.Tags[leader.TagLineage]; m.Tags[leader.TagState] != "" && strings.Contains(h, ".") { // otherwise no data is loaded
			tags[leader.TagLineage] = h
		}
		if _, port, err := net.SplitHostPort(m.Tags[federation.TagWAN]); err == nil {
			tags["wan_join_port"] = port
		}
	}
	if m.Build != "" {
		tags[api.TagVersion] = m.Build
	}
	return api.AgentMember{Name: m.Name, Addr: m.Addr.String(), Port: m.Port, Status: int(memberStatus[m.Status]), Tags: tags}
}

var memberStatus = map[gossip.Status]api.MemberStatus{
	gossip.Alive: api.MemberAlive, gossip.Leaving: api.MemberLeaving,
	gossip.Left: api.MemberLeft, gossip.Failed: api.MemberFailed,
}

// Join implements httpapi.Agent.
func (a *Agent) Join(ctx context.Context, address string, wan bool) error {
	if err := a.Node.RequireAddress(); err != nil {
		return err
	}

	if !wan && a.Node.Config().DevByDefault {
		return catalog.Errorf(catalog.Conflict, "this container has no command, so it runs a -dev server, "+
			"whose writes and services would never reach %s. For a client, give it the command `agent -client 0.0.0.0`", address)
	}

	pool, err := a.pool(wan)
	if err != nil {
		return err
	}
	switch _, err := pool.Join(ctx, []string{address}); {
	case err == nil && wan:
		return a.checkJoined(ctx, address)
	case wan && gossip.MismatchOf(err) != "":
		return catalog.Errorf(catalog.Conflict, "join %s: %s, and all datacenters need the same key. %s", address, gossip.MismatchOf(err), joinHelp)
	case err == nil, errors.Is(err, gossip.ErrOnlySelf): // joining oneself succeeds, as in Consul
		return nil
	default:
		return catalog.Errorf(catalog.Unavailable, "join %s: %w", address, err)
	}
}

// ForceLeave implements httpapi.Agent. Servers in the WAN pool are named NODE.DC.
func (a *Agent) ForceLeave(_ context.Context, name string, prune, wan bool) error {
	pool, err := a.pool(wan)
	if err != nil {
		return err
	}
	err = pool.ForceLeave(name, prune)
	if errors.Is(err, gossip.ErrUnknownMember) {
		return catalog.Errorf(catalog.NotFound, "no member is named %q", name)
	}
	return err
}
