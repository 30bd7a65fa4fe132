package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/acl/needs"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/cmd/internal/terminal"
)

// This file finds the parts of the configuration that ACLs keep from doing anything.

// canJudgeTokens reports whether the agent has the cluster's tokens and policies. Before that, every token seems to
// lack everything.
func (a *Agent) canJudgeTokens() bool {
	return a.enforcer != nil && a.node.Ready() && a.node.CaughtUp()
}

// ifCertain drops the error about an unknown token unless the catalog is current, because the token may just be newer.
func (a *Agent) ifCertain(rules string, unknown error) (string, error) {
	if unknown != nil && !a.node.IsCurrent() {
		return "", nil
	}
	return rules, unknown
}

// missingRules implements [watches.Agent.MissingRules].
func (a *Agent) missingRules(secret string, wanted []needs.Need) (string, error) {
	if !a.canJudgeTokens() {
		return "", nil
	}
	return a.ifCertain(a.enforcer.MissingRules(a.node.State.Snapshot(), secret, wanted))
}

func (a *Agent) ownTokens() acl.AgentTokens {
	if a.enforcer == nil {
		return acl.AgentTokens{}
	}
	return a.enforcer.Tokens()
}

// idleSettings returns a sentence for each watch that can see nothing, and one if this host cannot serve `muster exec`.
// Both `muster reload` and `muster doctor` show them.
func (a *Agent) idleSettings() []string {
	out := a.watches.Blind()
	if rule := a.missingExecRule(); rule != "" {
		out = append(out, "muster exec skips this host although disable_remote_exec is false, "+
			"because the agent's token lacks this rule: "+rule)
	}
	return out
}

// missingExecRule returns the rule that a host lacks if it allows `muster exec`, or "".
func (a *Agent) missingExecRule() string {
	if a.config().DisableRemoteExec {
		return ""
	}

	rule, _ := a.missingRules(a.ownTokens().ForAgent(), needs.ForExec()) // an invalid agent token has its own warnings
	return rule
}

// logMissingExecRule warns once after the start. A host loses the rule when it enrolls again, which restarts its agent.
func (a *Agent) logMissingExecRule(ctx context.Context) {
	select {
	case <-a.current:
	case <-ctx.Done():
		return
	}

	if rule := a.missingExecRule(); rule != "" {
		a.logs.Warn("remote execution is allowed, but the agent's token cannot serve it", "lacks", rule)
	}
}

// refusedDNS returns a warning if the token of DNS can look up no service, or "".
func (a *Agent) refusedDNS() string {
	if a.dns == nil || !a.canJudgeTokens() {
		return ""
	}

	const start = "DNS refuses names, because the token in acl.tokens.dns, or else in acl.tokens.default, "
	rules, err := a.ifCertain(a.enforcer.MissingDNSRules(a.node.State.Snapshot()))
	switch {
	case err != nil:
		return fmt.Sprintf("%scannot be used: %v", start, err)
	case rules != "":
		return start + "lacks these rules: " + rules
	}
	return ""
}

// refusedService returns a warning if ACLs refuse the registration of a service in the files, or "".
func (a *Agent) refusedService(node string, s *catalog.ServiceDefinition) string {
	snap := a.node.State.Snapshot()
	secret := cmp.Or(string(s.Token), a.enforcer.Tokens().ForServices())

	var forLocks []needs.Need
	for _, rule := range s.TagRules {
		if rule.Lock != "" {
			forLocks = append(forLocks, needs.ForLock(rule.Lock, node)...)
		}
	}
	lockRules, _ := a.missingRules(secret, forLocks) // DeniesService covers an invalid token

	var advice string
	if a.enforcer.DeniesService(snap, secret, s.Name) {
		advice += ". " + a.howToAllow(snap, secret, node, s.Name)
	}
	if lockRules != "" {
		advice += ". To follow a lock, it needs a token that also has these rules: " + lockRules
	}
	if advice == "" {
		return ""
	}

	effect := fmt.Sprintf("DNS leaves out service %q", s.Name)
	if known := snap.Instance(node, cmp.Or(s.ID, s.Name)); known != nil && known.Name == s.Name {
		effect = fmt.Sprintf("DNS keeps service %q as it was last registered", s.Name)
	}
	return effect + ", because ACLs refuse its registration" + advice
}

// howToAllow returns the remedy for a service that a token may not write.
func (a *Agent) howToAllow(snap *state.Snapshot, secret, node, service string) string {
	if catalog.ValidServiceName(service) != nil || !a.isHostToken(snap.ACL(), secret, node) {
		return "Give it a token that may write it"
	}
	return fmt.Sprintf("To let this host register it, run `muster host allow %s -service %s` with the management token",
		terminal.ShellWord(node), terminal.ShellWord(service))
}

// isHostToken reports whether a secret is that of the valid token which this host got when it enrolled.
func (a *Agent) isHostToken(tables acl.Tables, secret, node string) bool {
	who, err := a.enforcer.Resolver.Resolve(tables, secret, time.Now())
	if err != nil || secret != a.ownTokens().ForAgent() {
		return false
	}

	token, _ := tables.Token(who.AccessorID) // an unknown token has no policies
	return slices.ContainsFunc(token.Policies, func(link acl.Link) bool {
		policy, exists := tables.Policy(link.ID)
		return exists && enrolment.IsPolicyOf(node, policy)
	})
}
