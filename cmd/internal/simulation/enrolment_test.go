package simulation

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/cmd/muster/console"
	"muster/cmd/muster/enroll"
	"muster/consensus/certs"
)

// The steps here follow run/hosts.md. Hosts run the real commands init and enroll.

// enrolledLifetime is that of certificates. Agents renew after a quarter of it, so most runs see several renewals.
const enrolledLifetime = 4 * time.Minute

// setUp runs init or enroll on a host whose agent does not run.
func (c *cluster) setUp(h *host, invitation string, args ...string) {
	h.powerOn()
	process := h.machine.Start()
	defer process.Kill()
	program := console.Program{Commands: func(con *console.Console) []*cli.Command {
		con.Network = process
		return enroll.Commands(con, time.Time{}) // virtual time begins in 2000
	}}
	args = slices.Concat([]string{"muster"}, args, []string{"-config-dir", h.configDir(), "-data-dir", h.dataDir(), "-node", h.Node, "-bind", h.Address})
	var out strings.Builder
	if code := program.Run(c.running, args, strings.NewReader(invitation), &out, &out, func(string) string { return "" }); code != 0 {
		broken("a host can enroll", "%s on %s: %s", args[1], h.Label, &out)
	}
	c.outdateSnapshot()
}

func (c *cluster) outdateSnapshot() {
	if c.snapshot != nil {
		c.snapshot.outdated = true
	}
}

var dataDirName = regexp.MustCompile(`/data\d+`)

// followDataDir corrects the paths that enroll has written, because each life of an agent has its own data directory.
func (h *host) followDataDir() {
	file := filepath.Join(h.configDir(), console.SettingsFile)
	must(os.WriteFile(file, dataDirName.ReplaceAll([]byte(readFile(file)), []byte("/"+filepath.Base(h.dataDir()))), 0o600))
}

func readFile(path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	must(err)
	return strings.TrimSpace(string(text))
}

// found starts a datacenter, and gives it the management token that the test uses everywhere.
func (c *cluster) found(h *host) {
	c.setUp(h, "", "init")
	c.startAgent(h)
	h.insistWith(readFile(h.configDir(), console.ManagementTokenFile), "PUT", "/v1/acl/token",
		jsonOf(object{"SecretID": managementToken, "Policies": []object{{"Name": "global-management"}}}))
}

func invite(at *host, request object) string {
	return parsed[struct{ Text string }](at.insist("POST", "/v1/operator/enrolment/invitations", jsonOf(request))).Text
}

// enroll admits a host with an empty data directory, if the cluster is enrolled. A majority of servers must run.
func (c *cluster) enroll(h *host) {
	if !c.Enrolled {
		return
	}
	request := object{"Role": "client", "Node": h.Node}
	if h.Server {
		request["Role"] = "server"
	}
	c.enrollWith(h, request)
}

// enrollWith runs enroll with a new invitation.
func (c *cluster) enrollWith(h *host, request object) {
	servers := c.named("servers")
	h.Enrolments++
	must(os.RemoveAll(h.permissionsFile())) // enroll refuses to be overridden
	c.setUp(h, invite(servers[slices.IndexFunc(servers, (*host).answers)], request), "enroll")
	c.writePermissions(h)
}

// enrollServers admits the stopped servers again, after they have lost their data.
func (c *cluster) enrollServers() {
	for _, h := range c.named("servers") {
		if h.agent == nil {
			c.enroll(h)
		}
	}
}

// certificates returns those in a file of an enrolled host.
func (h *host) certificates(file string) []*x509.Certificate {
	all, err := certs.Parse([]byte(readFile(h.dataDir(), "tls", file)))
	must(err)
	return all
}

// renewed returns an error if an enrolled host has used half of its certificate's lifetime.
func (c *cluster) renewed() error {
	for _, h := range c.hosts {
		if c.Enrolled && time.Until(h.certificates("agent.pem")[0].NotAfter) < enrolledLifetime/2 {
			return fmt.Errorf("the certificate of %s is old", h.Label)
		}
	}
	return nil
}

// replaceCA replaces the CA of dc1. Nobody may notice.
func (c *cluster) replaceCA(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.Enrolled || !c.audited {
		return false
	}
	old := h.certificates("ca.pem")[0]
	h.demand("POST", "/v1/operator/enrolment/ca/replace", "")
	c.await("all hosts take a new CA", time.Minute, func() error {
		if ca, err := decode[api.ClusterCA](h.call("GET", "/v1/operator/enrolment/ca", "")); err != nil || ca.Replacing {
			return fmt.Errorf("%q lag: %v", ca.Lagging, err)
		}
		for _, other := range c.named("servers,clients") {
			if slices.ContainsFunc(other.certificates("ca.pem"), old.Equal) || other.certificates("agent.pem")[0].CheckSignatureFrom(old) == nil {
				return fmt.Errorf("%s still uses the old CA", other.Label)
			}
		}
		return nil
	})
	for _, other := range c.hosts {
		other.backup = nil
	}
	c.outdateSnapshot()
	c.disturbed()
	return true
}

// revokeHost revokes a client. It must lose its node, its token and its connections at once.
func (c *cluster) revokeHost(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || h.Server || !c.Enrolled || !c.audited {
		return false
	}
	if s.Off {
		return c.revokeDeadHost(s, h)
	}

	const promise = "a revoked host is out"
	c.stopWorkload()
	server := pick(c, c.named("servers")...)
	server.demand("DELETE", "/v1/operator/enrolment/host/"+h.Node, "")
	h.expelled = true
	c.world.Removed(h.Label)
	c.observe(model.ChangeTime)
	news := fmt.Sprint("10.2.0.", c.unique())
	c.update(plan.Step{At: server.Label, Name: "a", Value: news})
	c.observe(model.ChangeTime)
	if r := c.ask(h, "a.dhcp.consul.", "A", way{transport: "udp"}); strings.Contains(r.String(), news) {
		broken(promise, "%s still gets changes of the catalog", h.Label)
	}
	for _, other := range c.observers() {
		if r := other.callWith(readFile(h.configDir(), console.HostTokenFile), "GET", "/v1/catalog/nodes", ""); r.status != http.StatusForbidden {
			broken(promise, "%s takes the token of %s: %v", other.Label, h.Label, r)
		}
	}
	c.await(promise, 10*time.Second, func() error {
		if r := h.call("GET", "/v1/health/ready", ""); r.status != http.StatusServiceUnavailable {
			return fmt.Errorf("%s is still ready: %v", h.Label, r)
		}
		return nil
	})
	c.loseData(h)
	c.enroll(h)
	c.repeatEnroll(h, server)
	return c.heal(s)
}

// revokeDeadHost revokes a client so soon after its death that gossip still counts it as alive.
func (c *cluster) revokeDeadHost(s plan.Step, h *host) bool {
	c.stopWorkload()
	c.loseData(h)
	server := pick(c, c.named("servers")...)
	server.demand("DELETE", "/v1/operator/enrolment/host/"+h.Node, "")
	c.world.Removed(h.Label)

	c.await("a revoked host does not stay failed", time.Minute, func() error {
		members, err := decode[[]api.AgentMember](server.call("GET", "/v1/agent/members", ""))
		for _, m := range members {
			if status := api.MemberStatus(m.Status); m.Name == h.Node && status != api.MemberLeft {
				return fmt.Errorf("%s lists %s as %v", server.Label, h.Label, status)
			}
		}
		return err
	})

	c.enroll(h)
	return c.heal(s)
}

// repeatEnroll is the second run of a playbook. The client gets a new invitation for its name, and must not use it.
func (c *cluster) repeatEnroll(h, server *host) {
	before := h.certificates("agent.pem")[0]

	must(os.RemoveAll(h.permissionsFile()))
	c.setUp(h, invite(server, object{"Role": "client", "Node": h.Node}), "enroll", "-if-needed", "-wait", "1m")
	c.writePermissions(h)

	if !h.certificates("agent.pem")[0].Equal(before) {
		broken("a second enroll changes nothing", "%s has a new certificate", h.Label)
	}
}

// lapse makes a client short-lived, and keeps it away until it is revoked. It returns with its data and an invitation that
// names no node.
func (c *cluster) lapse(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || h.Server || !c.Enrolled || !c.audited {
		return false
	}
	c.stopWorkload()
	c.loseData(h)
	c.enrollWith(h, object{"Role": "client", "Node": h.Node, "RevokeAfter": 20 * time.Second})
	c.heal(s)
	c.stopWorkload()
	c.leaveAndStop(h)
	c.await("an absent host is revoked", time.Minute, func() error {
		all, err := decode[[]api.EnrolledHost](c.named("servers")[0].call("GET", "/v1/operator/enrolment/hosts", ""))
		if slices.ContainsFunc(all, func(e api.EnrolledHost) bool { return e.Node == h.Node && !e.Revoked }) {
			return fmt.Errorf("%s is still admitted", h.Label)
		}
		return err
	})
	h.followDataDir()
	c.enrollWith(h, object{"Role": "client"})
	return c.heal(s)
}

// refound loses all servers, and founds the cluster again from a snapshot, as recovery.md says.
func (c *cluster) refound(s plan.Step) bool {
	if !c.Enrolled || !c.audited {
		return false
	}
	servers, client := c.named("servers"), c.named("c1")[0]
	if c.snapshot == nil || c.snapshot.outdated {
		c.save(plan.Step{At: client.Label})
	}
	file := filepath.Join(c.dir, "backup.snap")
	must(os.WriteFile(file, []byte(c.snapshot.file), 0o600))
	c.stopWorkload()
	c.scattered = true
	for _, h := range servers {
		c.loseData(h)
	}
	c.setUp(servers[0], "", "init", "-snapshot", file, "-gossip-key-file", filepath.Join(client.dataDir(), "gossip", "keyring.json"))
	c.world.Restored(c.snapshot.model)
	c.forgetPast()
	c.startAgent(servers[0])
	client.insist("PUT", "/v1/agent/join/"+servers[0].Address, "")
	c.enrollServers()
	c.start(plan.Step{At: "all"})
	c.await("all agents find a cluster that is founded again", 90*time.Second, func() error {
		for _, h := range c.hosts {
			if r := h.callHome("GET", "/v1/catalog/nodes?consistent", ""); r.status != http.StatusOK {
				return fmt.Errorf("%s: %v", h.Label, r)
			}
		}
		return nil
	})
	c.scattered = false
	c.disturbed()
	return c.heal(s)
}
