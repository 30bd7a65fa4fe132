package agent

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// protocolVersion must be the same on all agents of a cluster.
const protocolVersion = "1"

func (f *face) pool(wan bool) (*gossip.Pool, error) {
	switch {
	case !wan:
		return f.lan, nil
	case f.wan == nil:
		return nil, catalog.Errorf(catalog.Invalid, "this agent is in no WAN pool: ask a server that has a serf_wan port")
	}
	return f.wan, nil
}

// Members implements httpapi.Agent.
func (f *face) Members(wan bool) ([]httpapi.Member, error) {
	if wan && f.wan == nil {
		return nil, nil // like a Consul client, which is not in the WAN pool either
	}
	pool, err := f.pool(wan)
	if err != nil {
		return nil, err
	}
	var out []httpapi.Member
	for _, m := range pool.Members() {
		out = append(out, shownMember(&m))
	}
	return out, nil
}

// apiMember converts a member and adds the tags that Consul's clients expect.
func shownMember(m *gossip.Member) httpapi.Member {
	tags := map[string]string{"role": "node", "dc": m.Datacenter, "id": m.ID, "vsn": protocolVersion, "acls": "0"}
	for _, own := range []string{leader.TagNoServer, tagTLS, api.TagACL} {
		if m.Tags[own] != "" {
			tags[own] = m.Tags[own]
		}
	}
	if e := m.Encryption.String(); e != "" {
		tags[api.TagEncryption] = e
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
		if h := m.Tags[leader.TagHistory]; strings.Contains(h, ".") { // otherwise the server is still loading its data
			tags[leader.TagHistory] = h
		}
		if _, port, err := net.SplitHostPort(m.Tags[tagWAN]); err == nil {
			tags["wan_join_port"] = port
		}
	}
	return httpapi.Member{
		Name: m.Name, Address: m.Addr.String(), Port: m.Port, Status: memberStatus[m.Status], Version: m.Build, Tags: tags,
	}
}

var memberStatus = map[gossip.Status]api.MemberStatus{
	gossip.Alive: api.MemberAlive, gossip.Leaving: api.MemberLeaving,
	gossip.Left: api.MemberLeft, gossip.Failed: api.MemberFailed,
}

// Join implements httpapi.Agent.
func (f *face) Join(ctx context.Context, address string, wan bool) error {
	pool, err := f.pool(wan)
	if err != nil {
		return err
	}
	switch _, err := pool.Join(ctx, []string{address}); {
	case err == nil, errors.Is(err, gossip.ErrOnlySelf): // joining oneself succeeds, as in Consul
		return nil
	default:
		return catalog.Errorf(catalog.Unavailable, "join %s: %w", address, err)
	}
}

// ForceLeave implements httpapi.Agent. Servers in the WAN pool are named NODE.DC.
func (f *face) ForceLeave(_ context.Context, name string, prune, wan bool) error {
	pool, err := f.pool(wan)
	if err != nil {
		return err
	}
	err = pool.ForceLeave(name, prune)
	if errors.Is(err, gossip.ErrUnknownMember) {
		return catalog.Errorf(catalog.NotFound, "no member is named %q", name)
	}
	return err
}
