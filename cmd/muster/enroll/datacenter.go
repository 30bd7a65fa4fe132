package enroll

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/enrolment"
	"muster/cmd/muster/console"
	"muster/consensus/certs"
	"muster/consensus/enroll"
)

// foundInvited does what init does, for the new datacenter that an invitation names.
func (s *commandSet) foundInvited(c *cli.Context, h *host, t enroll.Ticket) error {
	cfg := &h.before
	switch invitation, done := h.done(); {
	case done && invitation == t.ID():
		return s.finish(c, h, outcome{}, "%s is a %s of %s already, and nothing was changed. `muster invite create` prints new invitations.")
	case done || h.hasState():
		return fmt.Errorf("the invitation starts the new datacenter %s, but %w. To join a datacenter that exists, see \"Adding a datacenter\" in topology.md", t.Datacenter, h.errHasState())
	case len(cfg.Gossip.LAN.Join) > 0:
		return fmt.Errorf("the invitation starts the new datacenter %s, but a file in %s names a cluster to join: remove retry_join there", t.Datacenter, h.conf.Name())
	case cfg.Ports.SerfWAN < 0:
		return fmt.Errorf("a file in %s turns gossip between datacenters off: remove ports.serf_wan there", h.conf.Name())
	}
	if err := cmp.Or(h.checkFresh(), catalog.ValidNodeName(cfg.NodeName)); err != nil {
		return err
	}
	pending := "tls/pending-ca-" + t.ID() + ".json"
	ca, err := h.pendingCA(pending)
	if err != nil {
		return err
	}
	key, keyPEM, err := certs.NewKey()
	if err != nil {
		return err
	}
	at := func(port int) string { return netip.AddrPortFrom(cfg.AdvertiseAddr, uint16(port)).String() }
	me := enroll.Host{Node: cfg.NodeName, Key: key, Dial: new(net.Dialer).DialContext}
	f, cluster, err := me.FoundInvited(c.Context, t, cfg.Enrolment, ca, at(cfg.Ports.Server))
	if _, unreachable := errors.AsType[*net.OpError](err); unreachable {
		return fmt.Errorf("%w\nIf the servers have other addresses from here, name one with -server-addr", err)
	} else if err != nil {
		return err
	}
	cluster.ACL, cluster.Join = acl.Mode{Enabled: true, DefaultDeny: true}.String(), []string{at(cfg.Ports.SerfLAN)}
	if err := h.setAsideManagementToken(enroll.Cluster{}); err != nil { // the gossip key is that of all datacenters, and proves nothing
		return err
	}
	if err := h.conf.write(console.ManagementTokenFile, []byte(f.ManagementToken+"\n"), 0o600); err != nil {
		return err
	}
	if err := h.data.write(enroll.FoundingFile, f.File, 0o600); err != nil {
		return err
	}
	if err := h.install(cfg.NodeName, enrolment.Server, keyPEM, enroll.Grant{Certificates: f.Certificates, Token: f.Token, Cluster: cluster}, t.ID()); err != nil {
		return err
	}
	if err := h.data.Remove(pending); err != nil {
		fmt.Fprintf(s.Stderr, "Warning: delete this copy of the CA's key: %v\n", err)
	}
	return s.finish(c, h, outcome{
		Changed: true, ServerInvitation: f.Servers.Text(), ClientInvitation: f.Clients.Text(), ManagementTokenFile: filepath.Join(h.conf.Name(), console.ManagementTokenFile),
	}, "%s is the first %s of %s. It joins the other datacenters when its agent runs.")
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
