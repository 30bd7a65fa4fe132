package enroll

import (
	"cmp"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/enrolment"
	"muster/consensus/enroll"
)

// foundInvited does what init does, for the new datacenter that an invitation names.
func (s *commandSet) foundInvited(c *cli.Context, h *host, t enroll.Ticket) error {
	cfg := &h.before
	switch invitation, done := h.done(); {
	case done && invitation == t.ID() && h.copied == "":
		return s.finish(c, h, outcome{}, "%s is a %s of %s already, and nothing was changed. `muster invite create` prints new invitations.")
	case done || h.hasState():
		return fmt.Errorf("the invitation starts the new datacenter %s, but %w. To join a datacenter that exists, see \"Join two running clusters\" in reference/enrolment.md", t.Datacenter, h.errHasState())
	case len(cfg.Gossip.LAN.Join) > 0:
		return fmt.Errorf("the invitation starts the new datacenter %s, but a file in %s names a cluster to join: remove retry_join there", t.Datacenter, h.conf.Name())
	case cfg.Ports.SerfWAN < 0:
		return fmt.Errorf("a file in %s turns gossip between datacenters off: remove ports.serf_wan there", h.conf.Name())
	}
	if err := cmp.Or(h.checkFresh(s.Network, nil), catalog.ValidNodeName(cfg.NodeName)); err != nil {
		return err
	}
	pending := "tls/pending-ca-" + t.ID() + ".json"
	ca, err := h.pendingCA(pending)
	if err != nil {
		return err
	}
	trust, cluster, err := enroll.LinkDatacenter(c.Context, s.dial, t, ca)
	if _, unreachable := errors.AsType[*net.OpError](err); unreachable {
		return fmt.Errorf("%w\nIf the servers have other addresses from here, name one with -server-addr", err)
	} else if err != nil {
		return err
	}
	from := newCluster(cfg)
	from.cluster.Datacenter, from.cluster.Domain, from.cluster.GossipKeys = cluster.Datacenter, cluster.Domain, cluster.GossipKeys
	from.invitation = t.ID()

	primary := cluster.Primary
	if catalog.EqualFold(primary, cluster.Datacenter) { // the primary is being rebuilt, and has nobody to copy from
		primary = ""
		from.result += " It joins the other datacenters when its agent runs, and is their primary again."
	} else {
		from.result += " It joins the other datacenters when its agent runs, and copies the tokens, policies and roles of " + primary + "."
	}

	from.found = func(i enroll.Issuer, node string, key crypto.Signer, addr string) (enroll.Founding, error) {
		return i.FoundOn(trust, primary, node, key, addr)
	}
	err = s.foundFrom(c, h, from)
	if _, done := h.done(); done { // also if the agent has not started
		if err := h.data.Remove(pending); err != nil {
			fmt.Fprintf(s.Stderr, "Warning: delete this copy of the CA's key: %v\n", err)
		}
	}
	return err
}

// pendingCA returns the CA of the new datacenter. It is saved before its first use, so that an interrupted run can be
// repeated with the used invitation.
func (h *host) pendingCA(name string) (ca enrolment.Authority, err error) {
	switch text, err := h.data.ReadFile(name); {
	case err == nil && json.Unmarshal(text, &ca) == nil: // a damaged one is replaced
		return ca, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return ca, withSudoHint(err)
	}
	if ca, err = enroll.NewAuthority(); err != nil {
		return ca, err
	}
	text, err := json.Marshal(ca)
	if err != nil {
		return ca, err
	}
	return ca, h.data.write(name, text, 0o600)
}
