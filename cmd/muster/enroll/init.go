package enroll

import (
	"crypto"
	"crypto/rand"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/enrolment"
	"muster/catalog/pkg/timesync"
	"muster/catalog/pkg/tokenfile"
	"muster/cmd/internal/config"
	"muster/cmd/internal/image"
	"muster/cmd/muster/console"
	"muster/consensus/certs"
	"muster/consensus/enroll"
)

func (s *commandSet) initCommand() *cli.Command {
	return &cli.Command{
		Name:  "init",
		Usage: "start a secured cluster with this host as its first server",
		Description: "Gossip is encrypted, the server port needs certificates, and ACLs deny by default.\n" +
			"Other hosts join with `muster enroll` and one of the invitations that init prints. init never overwrites an existing cluster.",
		Flags: hostFlags(
			&cli.StringFlag{Name: "datacenter", Usage: "`NAME` of the datacenter", DefaultText: "dc1, or that of an earlier run"},
			&cli.StringFlag{Name: "domain", Usage: "`NAME` of the cluster's DNS zone, which all hosts inherit", DefaultText: "consul, or that of an earlier run"},
			&cli.StringSliceFlag{Name: "server-addr", Usage: "the invitations name this server as `HOST[:PORT]`, such as a container's DNS name", DefaultText: "its IP address"},
			&cli.BoolFlag{Name: "in-place", Usage: "add encryption and ACLs to this server's running cluster, and keep its data. This is step 1 of 3; enroll -step does the others"},
			&cli.StringFlag{Name: "snapshot", Usage: "after all servers are lost, rebuild the cluster from the snapshot in `FILE`, " +
				"with its CA, hosts and tokens. If the cluster still runs, make a separate copy of it"},
			&cli.StringFlag{Name: "gossip-key-file", Usage: "with -snapshot: a surviving host's gossip/keyring.json, or a `FILE` with the key"},
			&cli.StringSliceFlag{Name: "revoke", Usage: "with -snapshot: do not admit the host `NODE` again (repeatable)"},
		),
		Action: s.withHost(s.found),
	}
}

// origin is what a first server starts from.
type origin struct {
	found      func(i enroll.Issuer, node string, key crypto.Signer, addr string) (enroll.Founding, error)
	file       string         // where the agent finds [enroll.Founding.File]
	cluster    enroll.Cluster // without Join
	result     string         // a format for node, role and datacenter
	invitation string         // its ID, if one starts the datacenter
	isCopy     bool           // of a cluster that still runs
}

// newCluster returns the origin of a cluster that has nothing yet.
func newCluster(cfg *config.Config) origin {
	gossipKey := make([]byte, 32)
	rand.Read(gossipKey) // never fails
	return origin{
		found: enroll.Issuer.Found, file: enroll.FoundingFile, result: "%s is the first %s of %s.",
		cluster: enroll.Cluster{
			Datacenter: cfg.Datacenter, Domain: cfg.DNS.Domain, ACL: acl.Mode{Enabled: true, DefaultDeny: true}.String(), GossipKeys: [][]byte{gossipKey},
		},
	}
}

func (s *commandSet) found(c *cli.Context, h *host) error {
	if err := h.checkDomainFlag(c); err != nil {
		return err
	}

	if len(c.StringSlice("server-addr")) > 1 {
		return console.Usagef(c, "-server-addr is given more than once, but the first server has only one address")
	}

	recovers := c.IsSet("snapshot")
	switch invitation, done := h.done(); {
	case !recovers && (c.IsSet("revoke") || c.IsSet("gossip-key-file")):
		return console.Usagef(c, "-revoke and -gossip-key-file need -snapshot")
	case recovers && c.Bool("in-place"):
		return console.Usagef(c, "-snapshot is for a cluster that is lost, and -in-place for one that runs: choose one")
	case recovers && !h.hasState(): // it may be repeated until the agent has started
	case recovers:
		return h.errHasState()
	case done && invitation == "":
		return s.finish(c, h, outcome{}, "%s is a %s of %s already, and nothing was changed. `muster invite create` prints new invitations.")
	case h.hasLostSettings() && h.hasState():
		return h.errLostSettings()
	case !done && c.Bool("in-place"):
		from, err := s.runningCluster(c, h)
		if err != nil {
			return err
		}
		return s.foundFrom(c, h, from)
	case !done && h.data.has("raft"):
		return fmt.Errorf("%w. To secure that cluster and keep its data, add -in-place", h.errHasState())
	case done || h.hasState():
		return h.errHasState()
	}
	if len(h.before.Gossip.LAN.Join) > 0 && !recovers {
		return fmt.Errorf("a file in %s names a cluster to join: remove retry_join there, or run `%s enroll`", h.conf.Name(), s.Name)
	}
	from := newCluster(&h.before)
	err := h.checkFresh(s.Network, nil)
	if err == nil && recovers {
		err = s.useSnapshot(c, h, &from)
	}
	if err != nil {
		return err
	}
	return s.foundFrom(c, h, from)
}

// foundFrom sets this host up as the first server.
func (s *commandSet) foundFrom(c *cli.Context, h *host, from origin) error {
	cfg := &h.before
	if err := catalog.ValidNodeName(cfg.NodeName); err != nil {
		return err
	}

	synced, _ := timesync.Kernel()
	if err := checkClock(s.Stderr, time.Now(), s.committed, synced); err != nil {
		return err
	}

	at := func(port int) string { return netip.AddrPortFrom(cfg.AdvertiseAddr, uint16(port)).String() }
	invitesTo, err := withNamedServers(c, []string{at(cfg.Ports.Server)})
	if err != nil {
		return err
	}

	key, keyPEM, err := certs.NewKey()
	if err != nil {
		return err
	}
	issuer := enroll.Issuer{Config: cfg.Enrolment, Datacenter: from.cluster.Datacenter, Domain: from.cluster.Domain}
	f, err := from.found(issuer, cfg.NodeName, key, invitesTo[0])
	if err != nil {
		return err
	}
	grant := enroll.Grant{Certificates: f.Certificates, Token: f.Token, Cluster: from.cluster}
	grant.Cluster.Join = []string{at(cfg.Ports.SerfLAN)}
	if f.ManagementToken != h.managementToken() {
		if err := h.setAsideManagementToken(enroll.Grant{}); err != nil {
			return err
		}
		if err := h.conf.write(console.ManagementTokenFile, []byte(f.ManagementToken+"\n"), 0o600); err != nil {
			return err
		}
	}
	h.dropFounding()
	if err := h.dropForeignNodeID(grant.Cluster); err != nil {
		return err
	}
	if err := h.data.write(from.file, f.File, 0o600); err != nil {
		return err
	}
	if err := h.install(cfg.NodeName, enrolment.Server, keyPEM, grant, from.invitation); err != nil {
		return err
	}

	s.warnOfContainerAddress(c, h)
	return s.finish(c, h, outcome{
		Changed: true, ServerInvitation: f.Servers.Text(), ClientInvitation: f.Clients.Text(), ManagementTokenFile: filepath.Join(h.conf.Name(), console.ManagementTokenFile),
		SeparateCopy: from.isCopy,
	}, from.result)
}

// dropFounding deletes the files of an init whose agent has not started. Usually there are none.
func (h *host) dropFounding() {
	_ = h.data.Remove(enroll.FoundingFile)
	_ = h.data.Remove(enroll.SeedFile)
}

// managementToken returns the one on this host, or "".
func (h *host) managementToken() string {
	text, _ := h.conf.ReadFile(console.ManagementTokenFile)
	token, _ := tokenfile.Parse(console.ManagementTokenFile, text) // commands that need the token report the error
	return token
}

// printNextSteps prints the invitations and the tokens of a new cluster.
func (s *commandSet) printNextSteps(w io.Writer, o outcome) {
	program := s.Sudo() + s.Name

	howToEnroll := fmt.Sprintf(`Run "%s enroll" on each other host, and paste its invitation.`, program)
	if image.Runs(s.Env) {
		howToEnroll = "Start each other container with its invitation in the variable MUSTER_INVITATION."
	}

	fmt.Fprintf(w, nextSteps, program, o.ServerInvitation, o.ClientInvitation, o.ManagementTokenFile,
		enroll.PrometheusPolicy, enroll.UIPolicy, howToEnroll)
}

// nextSteps is read by scripts. They find an invitation by its order, its line number, or the line above it.
const nextSteps = `
%[7]s
---- SERVERS ONLY: they vote, and hold all secrets ----
For 2 more servers, within 1 hour:
%[2]s
---- CLIENTS: the hosts that run your services ----
For any number of clients, within 1 day. They may register any service:
%[3]s

The management token is in %[4]s. Keep a copy in a safe place.
A token for Prometheus:  %[1]s acl token create -policy-name %[5]s -description Prometheus
A token for the UI:      %[1]s acl token create -policy-name %[6]s -description UI
`
