package dns

import (
	"math/rand/v2"
	"runtime/debug"

	"github.com/miekg/dns"

	"muster/dns/balance"
	"muster/dns/internal/answers"
	"muster/dns/resolve"
)

// variant says which of the responses to a question a query gets. It is mixed into the question's hash.
type variant uint64

const (
	limitedVariant   variant = 1 << iota // Config.UDPAnswerLimit applies
	signedVariant                        // the client wants signatures
	completedVariant                     // with the recursors' records, which depend on the next two flags
	withDO
	withCD
	anyOverUDP // it gets fewer records; only large responses are shared between UDP and TCP
)

// maxChoices limits the answers among which a reply chooses. A miss resolves them all.
const maxChoices = 16

// builder builds the response to a cache's current query.
type builder struct {
	*Cache
	variant variant
	only    resolve.Subset
	deps    *resolve.Dependencies // of the answer that is being built
}

// compile resolves the current query and packs the answer. The response is marked slow if each reply has to be resolved
// again. It is nil if there is nothing to cache yet; the slow path then reports any error.
func (c *Cache) compile(v variant) *answers.Response { return c.compileSubset(v, resolve.Subset{}) }

// compileSubset is compile for a subset of a service's instances.
func (c *Cache) compileSubset(v variant, only resolve.Subset) (resp *answers.Response) {
	q := &c.query
	defer func() {
		if p := recover(); p != nil {
			c.h.log.Error("panic while caching a dns answer", "name", q.WireKey(), "panic", p, "stack", string(debug.Stack()))
			resp = nil
		}
	}()
	name, _, err := dns.UnpackDomainName(q.WireKey(), 0)
	if err != nil {
		return nil
	}
	query := &query{question: dns.Question{Name: name, Qtype: q.Qtype, Qclass: dns.ClassINET}, udp: c.udp}
	query.msg = &dns.Msg{Question: []dns.Question{query.question}}
	if _, done := c.set.earlyAnswer(query); done {
		return nil
	}
	b := builder{Cache: c, variant: v, only: only}
	if resp = b.build(query, 0); resp != nil && !resp.Slow && b.deps.Choice != nil {
		resp = b.buildChoice(query, resp)
	}
	if resp != nil {
		resp.Conditional = !resp.OnlyWatches()
		resp.ComputeSize()
	}
	return resp
}

// build builds one response. chosen selects the answer if there is a choice.
func (b *builder) build(query *query, chosen int) (resp *answers.Response) {
	b.deps, b.source.used = &resolve.Dependencies{Chosen: chosen, Recent: &b.h.recent}, false
	b.deps.Restrict(b.only)
	a, ok := b.resolve(query.question)
	if !ok {
		return nil
	}
	completes := b.set.completes(&a)
	forwarded := a.Reason.Kind == resolve.NotInZone && b.set.recursor != nil
	fast := !forwarded && !b.source.used && !b.deps.PerReply
	if fast && completes && b.variant&completedVariant != 0 {
		fast = b.complete(&a)
	}
	patchable := b.variant&signedVariant == 0 && (b.only.Entries != nil || a.Instances >= b.h.large.minInstances) && b.patchable(&b.query, &a, b.deps)
	if b.only.Entries != nil {
		a.Extra = nil
	}
	if fast {
		resp = b.buffers.Pack(&b.query, b.set.compose(query, a), &a, b.deps, patchable)
	}
	if resp == nil {
		resp = answers.Slow(&b.query)
	}
	resp.Completes, resp.Unsigned = completes, a.Unsigned != resolve.OK
	resp.Cell = b.hitCell(b.query.Qtype, resp.Rcode(), false)
	resp.Validity, resp.Reason, resp.Instances = b.deps.Validity, a.Reason, a.Instances
	return resp
}

// resolve returns the catalog's answer, with signatures if the variant has them. ok is false if only the slow path can
// get those.
func (b *builder) resolve(of dns.Question) (a resolve.Answer, ok bool) {
	q := resolve.Question{Name: of.Name, Type: of.Qtype, UDP: b.udp, NoEDNS: b.variant&limitedVariant != 0}
	if b.variant&signedVariant != 0 {
		return b.resolveSigned(q)
	}
	return b.set.resolver.ResolveTracked(q, b.view, b.rng, b.deps), true
}

// buildChoice builds the other answers of a choice. It caches all or none, because the slow path would draw again and
// so favour the cached ones.
func (b *builder) buildChoice(query *query, first *answers.Response) *answers.Response {
	shares, all := b.deps.Choice, []*answers.Response{first}
	whole := *first
	for len(shares) <= maxChoices && len(all) < len(shares) {
		next := b.build(query, len(all))
		if next == nil {
			return nil
		}
		whole.Validity = whole.And(&next.Validity)
		if next.Slow {
			break
		}
		whole.Completes = whole.Completes || next.Completes
		all = append(all, next)
	}
	if len(all) < len(shares) {
		slow := answers.Slow(&b.query)
		slow.Validity = whole.Validity
		return slow
	}
	plan, order := balance.NewPlan(shares, 1)
	whole.Choice = &answers.Choice{Plan: plan}
	for _, i := range order {
		whole.Choice.Responses = append(whole.Choice.Responses, all[i])
	}
	return &whole
}

// trackedSource is a random source that records whether it was used. Answers that used it cannot be cached.
type trackedSource struct{ used bool }

func (l *trackedSource) Uint64() uint64 { l.used = true; return rand.Uint64() }
