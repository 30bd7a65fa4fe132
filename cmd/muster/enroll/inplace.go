package enroll

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/cmd/muster/console"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

// An open cluster enrolls in three steps, and each restarts every agent once. See [enroll.Step].

// ownAgent returns the members that this host's running agent knows. It checks that the files describe that agent.
func (s *commandSet) ownAgent(c *cli.Context, h *host) (*api.AgentSelf, []api.AgentMember, error) {
	agent, err := s.Agent(c)
	if err != nil {
		return nil, nil, err
	}
	self, err := agent.Self(c.Context)
	if err != nil {
		return nil, nil, fmt.Errorf("this host's agent must run, at 127.0.0.1:8500 or at MUSTER_HTTP_ADDR: %w", err)
	}
	if id := h.nodeID(); !catalog.EqualFold(self.Config.NodeID, id) {
		return nil, nil, fmt.Errorf("the agent at %s does not use the data directory %s: correct MUSTER_HTTP_ADDR, -config-dir or -data-dir", agent.Addr(), h.data.Name())
	}
	members, err := agent.Members(c.Context, false, "")
	return self, slices.DeleteFunc(members, func(m api.AgentMember) bool { return m.Status == int(api.MemberLeft) }), err
}

// runningCluster returns the origin for the open cluster that this server belongs to.
func (s *commandSet) runningCluster(c *cli.Context, h *host) (origin, error) {
	cfg := &h.before
	self, members, err := s.ownAgent(c, h)
	switch {
	case err != nil:
		return origin{}, err
	case !self.Config.Server:
		return origin{}, errors.New("this host is a client: run this command on a server")
	case self.Config.NodeName != cfg.NodeName || self.Config.Datacenter != cfg.Datacenter:
		return origin{}, fmt.Errorf("the agent is %s of %s, but its files say %s of %s: add -node and -datacenter", self.Config.NodeName, self.Config.Datacenter, cfg.NodeName, cfg.Datacenter)
	case cfg.RPCCerts().On():
		return origin{}, errors.New("this cluster has certificates: hand their CA to the servers with `muster tls ca import`")
	case len(self.Datacenters) > 0:
		return origin{}, errors.New("this cluster is joined to other datacenters, which would be cut off. Give all of them certificates by hand, and then run `muster tls ca import`")
	case slices.ContainsFunc(members, func(m api.AgentMember) bool { return m.Tags[enroll.Tag] != "" }):
		return origin{}, errors.New("another server has begun to enroll this cluster: run `muster enroll` here, with its invitation for servers")
	}
	if err := checkRunningDomain(self, cfg.DNS.Domain); err != nil {
		return origin{}, err
	}

	// The agent's word counts, because it may have flags, or an address that its host has outgrown.
	if cfg.AdvertiseAddr, err = netip.ParseAddr(self.Member.Addr); err != nil {
		return origin{}, fmt.Errorf("the agent's address: %w", err)
	}

	from := newCluster(cfg)
	from.cluster.Step, from.cluster.PlainGossip = enroll.Accepts, true
	from.cluster.ACL = acl.Mode{Enabled: true, DefaultDeny: true, ReportOnly: true}.String()
	if cfg.ACL.Enabled {
		from.cluster.ACL = cfg.ACL.Mode().String()
	}
	if self.Member.Tags[api.TagEncryption] != gossip.EncryptionOff.String() {
		if from.cluster.GossipKeys, err = gossip.ReadKeyring(filepath.Join(h.data.Name(), keyringFile)); err != nil {
			return origin{}, fmt.Errorf("this cluster's gossip key: %w", err)
		}
		from.cluster.PlainGossip = !cfg.Gossip.VerifyIncoming
	}
	from.result = "%s, a %s of %s, is at step 1 of 3."
	return from, nil
}

// takeStep takes this host to step 2 or 3, if all agents have taken the one before.
func (s *commandSet) takeStep(c *cli.Context, h *host) error {
	n, next := c.Int("step"), h.earlier
	at := cmp.Or(int(next.Enrolment.Step), lastStep)
	switch _, done := h.done(); {
	case n != int(enroll.Sends) && n != lastStep:
		return console.Usagef(c, "-step is 2 or 3. Step 1 is `%s enroll` with an invitation", s.Name)
	case h.hasLostSettings():
		return h.errLostSettings()
	case !done || n > at+1:
		return fmt.Errorf("this host has not taken step %d", n-1)
	case h.earlierErr != nil:
		return fmt.Errorf("this command rewrites %s, so move your changes to another file: %w", console.SettingsFile, h.earlierErr)
	case n <= at:
		return s.finish(c, h, outcome{}, fmt.Sprintf("%%s, a %%s of %%s, is at step %d already, and nothing was changed.", at))
	}
	_, members, err := s.ownAgent(c, h)
	if err != nil {
		return err
	}
	var behind []string
	for _, m := range members {
		if m.Tags[enroll.Tag] == "" || n == lastStep && m.Tags["tls"] == "" {
			behind = append(behind, console.Cell(m.Name))
		}
	}
	if len(behind) > 0 {
		return fmt.Errorf("nothing was changed, because step %d would cut off these agents: %.400s. They must first take step %d and restart. For one that is gone for good, run `muster force-leave NODE`",
			n, strings.Join(behind, ", "), n-1)
	}
	if next.setStep(enroll.Step(n%lastStep), next.GossipIncoming != nil); n == lastStep {
		next.ACL.ReportOnly = false
	}
	if err := h.writeSettings(next); err != nil {
		return err
	}
	if _, err := h.configuration(); err != nil { // the agent must be able to restart at its present step
		return errors.Join(err, h.writeSettings(h.earlier))
	}
	return s.finish(c, h, outcome{Changed: true}, fmt.Sprintf("%%s, a %%s of %%s, is at step %d of 3.", n))
}

// lastStep is what operators call [enroll.Secured].
const lastStep = 3

// setStep sets what is encrypted at a step. plainGossip is false if gossip was encrypted before the first one.
func (s *settings) setStep(step enroll.Step, plainGossip bool) {
	rpc := &s.TLS.RPC
	s.Enrolment.Step, rpc.Incoming, rpc.Outgoing, rpc.Hostname = step, step == enroll.Secured, step != enroll.Accepts, step != enroll.Accepts
	s.GossipIncoming, s.GossipOutgoing = nil, nil
	if plainGossip && step != enroll.Secured {
		s.GossipIncoming, s.GossipOutgoing = new(false), new(step == enroll.Sends)
	}
}

// nodeID returns the ID of the agent that has used the data directory, or "".
func (h *host) nodeID() string {
	id, _ := h.data.ReadFile("node-id")
	return strings.TrimSpace(string(id))
}
