package watches

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"muster/catalog/acl"
	"muster/catalog/acl/needs"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/watch"
	"muster/cmd/internal/config"
)

// Agent is what the watches need from their agent. The functions are called for each read, from any goroutine.
type Agent struct {
	Datacenter string
	// Client returns a client of the agent's HTTP API. An empty secret is the anonymous token.
	Client func(secret string) (*client.Client, error)
	// Tokens returns the agent's own tokens.
	Tokens func() acl.AgentTokens
	// MissingRules returns the rules that a token lacks according to the agent's catalog. The error says that the token
	// is not valid. Both are empty if the agent cannot tell.
	MissingRules func(secret string, wanted []needs.Need) (string, error)
}

// needsOf returns the permissions without which a watch sees nothing.
func needsOf(p watch.Plan) []needs.Need {
	switch {
	case p.Type == "key":
		return needs.ForKey(p.Key)
	case p.Type == "keyprefix":
		return needs.ForKeysBelow(p.Request().Key)
	case p.Type == "event":
		return needs.ForEvents(p.Name)
	case p.Type == "services", p.Service != "":
		return needs.ForService(p.Service)
	default:
		return needs.ForNodes()
	}
}

func (a Agent) isLocal(p watch.Plan) bool {
	return p.Datacenter == "" || strings.EqualFold(p.Datacenter, a.Datacenter)
}

// secretsOf returns the tokens that a watch tries, in order, until one can read a part of what is watched.
//
// A watch of nodes, services or checks that has no token of its own falls back to the host's token, as a service in the
// same file would. That token is never sent to another datacenter, whose servers could use it to write here.
func (a Agent) secretsOf(def config.Watch) []string {
	tokens := a.Tokens()
	first := string(cmp.Or(def.Token, tokens.Default))
	hosts := tokens.ForServices()

	switch def.Plan.Type {
	case "key", "keyprefix", "event":
		return []string{first}
	}
	if def.Token != "" || hosts == first || !a.isLocal(def.Plan) {
		return []string{first}
	}
	return []string{first, hosts}
}

// hiddenError says that a watch's token can read nothing of what is watched.
type hiddenError struct{ rules string }

func (e *hiddenError) Error() string {
	return "it can read nothing, because its token lacks these rules: " + e.rules
}

func (e *hiddenError) Unwrap() error { return watch.ErrHidden }

// errDownPolicy says that a result is empty for every token, as it also is just before a new client has loaded its catalog.
// It is no hiddenError. Otherwise a default token that is narrow on purpose would give way to the host's token, which may
// see everything a moment later.
var errDownPolicy = errors.New("acl.down_policy hides the result until the agent reaches a server")

// reader performs the reads of one watch, on one goroutine.
type reader struct {
	agent  Agent
	def    config.Watch
	chosen int // the place in secretsOf of the token that was tried last
}

// read returns a hiddenError in place of a result that is empty only because of ACLs. A handler would take that result
// for the truth, and might remove all the backends of a proxy.
//
// Each read of the data chooses the token anew. A read that waits for a change keeps it, so that a change of that
// token's rules ends the wait.
func (r *reader) read(ctx context.Context, index uint64) (body []byte, at uint64, err error) {
	secrets := r.agent.secretsOf(r.def)
	if index > 0 {
		secret := secrets[min(r.chosen, len(secrets)-1)] // a reload may have changed the agent's tokens
		return r.agent.readAs(ctx, secret, r.def.Plan, index)
	}

	for i, secret := range secrets {
		r.chosen = i
		body, at, err = r.agent.readAs(ctx, secret, r.def.Plan, 0)
		if !errors.Is(err, watch.ErrHidden) {
			break
		}
	}
	return body, at, err
}

func (a Agent) readAs(ctx context.Context, secret string, p watch.Plan, index uint64) ([]byte, uint64, error) {
	self, err := a.Client(secret)
	if err != nil {
		return nil, 0, err
	}

	// The agent that answers knows best, because it has judged the token by the same state that it has read.
	var missing string
	r := p.Request()
	read := client.Read{Path: r.Path, Name: r.Name, Key: r.Key, Query: r.Query}
	read.MissingRules = func(rules string) { missing = rules }

	body, at, err := self.Blocking(ctx, read, index)
	if err != nil || !isEmpty(body) {
		return body, at, err
	}

	if strings.HasSuffix(missing, api.DownPolicyRemark) {
		return nil, 0, errDownPolicy
	}
	if missing != "" {
		return nil, at, &hiddenError{missing}
	}
	return body, at, nil
}

func isEmpty(body []byte) bool {
	text := strings.TrimSpace(string(body[:min(len(body), 8)]))
	return text == "" || text == "[]" || text == "{}"
}

// predict returns why a watch of this datacenter will see nothing, or nil. It goes by the agent's catalog.
func (a Agent) predict(def config.Watch) error {
	var hidden error

	for _, secret := range a.secretsOf(def) {
		missing, err := a.MissingRules(secret, needsOf(def.Plan))
		if err != nil {
			// The Ansible playbook undoes a change of settings if doctor says that a token "cannot be used". A watch
			// is no reason for that, because its token may be created later.
			return fmt.Errorf("its token is not valid: %w", err)
		}
		if missing == "" {
			return nil
		}
		hidden = &hiddenError{missing}
	}

	return hidden
}

// describe names a watch for people, as in `watch of service "web"`.
func describe(p watch.Plan) string {
	text := "watch of " + p.Type
	if subject := subjectOf(p); subject != "" {
		text += fmt.Sprintf(" %q", subject)
	}
	if p.Datacenter != "" {
		text += " in " + p.Datacenter
	}
	return text
}

func subjectOf(p watch.Plan) string { return p.Key + p.Prefix + p.Service + p.Name }
