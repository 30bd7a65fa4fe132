package acl

import "time"

// Resolver finds out what secrets allow.
type Resolver struct {
	datacenter string
	fallback   Level
	dns        *Token // what DNS may do as long as nobody says otherwise
	memory     memory
}

// NewResolver returns a resolver for an agent in a datacenter, with the level that its default policy grants.
func NewResolver(datacenter string, fallback Level) *Resolver {
	dns := Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: TemplateDNS}}}
	return &Resolver{datacenter: datacenter, fallback: fallback, dns: &Token{Grants: dns}}
}

// Resolve returns who has a secret. The empty one is that of the anonymous token. It looks into the tables at each call, so a
// deleted token is refused as soon as they change. As long as the policies of a token stay the same, so does the pointer to its
// authorizer: a reader that waits can tell whether a change concerns it.
func (r *Resolver) Resolve(t Tables, secret string, now time.Time) (Caller, error) {
	if secret == "" {
		secret = anonymousSecret
	}
	return r.ResolveHash(t, HashSecret(secret), now)
}

// ResolveHash is Resolve for what names a token by the hash of its secret. Requests must bring the secret.
func (r *Resolver) ResolveHash(t Tables, hash SecretHash, now time.Time) (Caller, error) {
	token, known := t.secrets.Get(string(hash[:]))
	switch {
	case known && !token.Expired(now):
		return r.caller(t, token, token.AccessorID)
	case t.bootstrapped == 0:
		return Caller{}, ErrNotBootstrapped
	}
	return Caller{}, ErrNotFound
}

// ResolveDNS is Resolve for questions over DNS. Without a secret, and while nobody has given the anonymous token anything, answers
// have all nodes and services: DNS would stop otherwise when ACLs are turned on.
func (r *Resolver) ResolveDNS(t Tables, secret string, now time.Time) (Caller, error) {
	if anonymous, _ := t.tokens.Get(AnonymousID); secret == "" && anonymous.bare() {
		return r.caller(t, r.dns, AnonymousID)
	}
	return r.Resolve(t, secret, now)
}

// DownPolicyID stands in for the accessor ID of callers while acl.down_policy decides.
const DownPolicyID = "down_policy"

// ResolveExpanded is Resolve for a token that a server has returned with its policies.
func (r *Resolver) ResolveExpanded(token ExpandedToken) (Caller, error) {
	var rules [][]Rule
	for _, p := range token.ExpandedPolicies {
		if !appliesIn(p.Datacenters, r.datacenter) {
			continue
		}
		if p.compile(p.Name); p.err != nil {
			return Caller{}, p.unreadable()
		}
		rules = append(rules, p.rules)
	}
	return Caller{token.AccessorID, Compile(r.fallback, rules...)}, nil
}

func (p *Policy) unreadable() error {
	return errorf(Internal, "policy %q cannot be read by this version of muster: %v", p.Name, p.err)
}

func (r *Resolver) caller(t Tables, token *Token, accessor string) (Caller, error) {
	a := r.memory.recall(t, token)
	if a == nil {
		policies, err := t.effective(token)
		if err != nil { // a template that a newer server knows
			return Caller{}, errorf(Internal, "%s cannot be read by this version of muster: %v", token, err)
		}
		var here []*Policy
		for _, p := range policies {
			switch {
			case !appliesIn(p.Datacenters, r.datacenter):
			case p.err != nil: // it may deny something, so it cannot be left out
				return Caller{}, p.unreadable()
			default:
				here = append(here, p)
			}
		}
		a = r.memory.learn(t, token, policies, here, r.fallback)
	}
	return Caller{accessor, a}, nil
}
