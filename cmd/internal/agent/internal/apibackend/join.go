package apibackend

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/consensus/certs"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// joinTimeout is how long a datacenter that has joined may take to accept this server. A third datacenter may have to
// introduce the two.
const joinTimeout = 5 * time.Second

const joinHelp = `"Join two running clusters" in reference/enrolment.md has the steps`

// checkJoined returns an error if this server gossips with the datacenter at an address, and cannot read its catalog.
// If the address is a name, it checks all datacenters.
func (a *Agent) checkJoined(ctx context.Context, address string) error {
	node := a.Node
	members := slices.DeleteFunc(node.WAN.Members(), func(m gossip.Member) bool { return m.Status != gossip.Alive || m.Remembered || m.ID == node.ID })
	if joined := slices.IndexFunc(members, func(m gossip.Member) bool {
		return address == netip.AddrPortFrom(m.Addr, m.Port).String() || strings.Trim(address, "[]") == m.Addr.String() && m.Port == node.WAN.Addr().Port()
	}); joined >= 0 {
		members = members[joined : joined+1]
	}
	own := node.Config().Datacenter
	checked := map[string]bool{catalog.Fold(own): true}
	for _, m := range members {
		if catalog.EqualFold(m.Datacenter, own) && node.Config().Enrolment.Renew && node.MemberByID(m.ID) == nil {
			return catalog.Errorf(catalog.Conflict, "%s is a server of another cluster that is also called %s, and datacenters need different names. Start a new one with `muster invite create -datacenter NAME`", m.Name, own)
		}
		if dc := catalog.Fold(m.Datacenter); !checked[dc] {
			checked[dc] = true
			if err := a.awaitCatalog(ctx, dc); err != nil {
				return catalog.Errorf(catalog.Conflict, "gossip with %[1]s works, but this server cannot read its catalog, so its names are SERVFAIL: %[2]s. No second join is needed then (%[3]w)", dc, remedyFor(err), err)
			}
		}
	}
	return nil
}

func (a *Agent) awaitCatalog(ctx context.Context, dc string) error {
	for began := time.Now(); ; {
		if err := peek(ctx, a.Forwarder, dc, a.Node.RemoteServers(dc)); err == nil || time.Since(began) > joinTimeout || wait.Sleep(ctx, 250*time.Millisecond) != nil {
			return err
		}
	}
}

// peek returns why no server of a datacenter lets this one follow its catalog. A server that is not ready yet does.
func peek(caller context.Context, forwarder *rpc.Forwarder, dc string, servers []string) error {
	ctx, cancel := context.WithCancel(context.Background()) // the caller's token must not travel
	defer cancel()
	defer context.AfterFunc(caller, cancel)()
	err := errors.New("none of its servers is alive")
	for _, addr := range servers {
		if _, err = forwarder.Peek(ctx, dc, addr); err == nil || hasStatus(err, http.StatusServiceUnavailable) {
			return nil
		}
	}
	return err
}

// remedyFor explains an error of peek.
func remedyFor(err error) string {
	switch {
	case hasStatus(err, http.StatusForbidden):
		return "set acl.tokens.replication to a token of that datacenter"
	case errors.Is(err, enroll.ErrLinkRevoked):
		return `link it again, as "Revoke a datacenter" in run/datacenters.md says`
	case errors.Is(err, certs.ErrOtherName):
		return "give both datacenters the same domain"
	case certs.IsDistrust(err):
		return "the two do not trust each other's CA, so run `muster tls ca import` with the same CA in both. " + joinHelp
	}
	return "let TCP through to its server port, and check that both use certificates, or neither"
}

func hasStatus(err error, code int) bool {
	status, is := errors.AsType[*rpc.StatusError](err)
	return is && status.Code == code
}
