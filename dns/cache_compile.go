package dns

import (
	"math/rand/v2"
	"runtime/debug"

	"github.com/miekg/dns"

	"muster/dns/balance"
	"muster/dns/internal/wire"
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
func (c *Cache) compile(v variant) *packedResponse { return c.compileSubset(v, resolve.Subset{}) }

// compileSubset is compile for a subset of a service's instances.
func (c *Cache) compileSubset(v variant, only resolve.Subset) (resp *packedResponse) {
	q := &c.query
	defer func() {
		if p := recover(); p != nil {
			c.h.log.Error("panic while caching a dns answer", "name", q.wireKey(), "panic", p, "stack", string(debug.Stack()))
			resp = nil
		}
	}()
	name, _, err := dns.UnpackDomainName(q.wireKey(), 0)
	if err != nil {
		return nil
	}
	query := &query{question: dns.Question{Name: name, Qtype: q.qtype, Qclass: dns.ClassINET}, udp: c.udp}
	query.msg = &dns.Msg{Question: []dns.Question{query.question}}
	if _, done := c.set.earlyAnswer(query); done {
		return nil
	}
	b := builder{Cache: c, variant: v, only: only}
	if resp = b.build(query, 0); resp != nil && !resp.slow && b.deps.Choice != nil {
		resp = b.buildChoice(query, resp)
	}
	if resp != nil {
		resp.conditional = !resp.OnlyWatches()
		resp.computeSize()
	}
	return resp
}

// build builds one response. chosen selects the answer if there is a choice.
func (b *builder) build(query *query, chosen int) (resp *packedResponse) {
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
		resp = b.pack(query, &a, b.deps.Draws, patchable)
	}
	if resp != nil && patchable && (resp.selection == nil || resp.selection.targetOf == nil) {
		resp.patch.service, resp.patch.sample = b.deps.Service, b.deps.Sample
	} else if resp != nil {
		resp.patch = patchInfo{}
	}
	if resp == nil {
		resp = slowResponse(&b.query)
	}
	resp.name, resp.completes, resp.unsigned = uint8(b.query.name), completes, a.Unsigned != resolve.OK
	resp.cell = b.hitCell(b.query.qtype, resp.rcode(), false)
	resp.Validity, resp.reason, resp.instances = b.deps.Validity, a.Reason, a.Instances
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

// slowResponse returns a response that only says that the slow path answers the question.
func slowResponse(q *simpleQuery) *packedResponse {
	data := append(make([]byte, wire.HeaderSize, wire.HeaderSize+q.name+2), q.wireKey()...)
	return &packedResponse{data: data, name: uint8(q.name), slow: true}
}

// choice holds the responses of which each reply draws one.
type choice struct {
	plan      balance.Plan
	responses []*packedResponse // in the plan's order
}

// buildChoice builds the other answers of a choice. It caches all or none, because the slow path would draw again and
// so favour the cached ones.
func (b *builder) buildChoice(query *query, first *packedResponse) *packedResponse {
	shares, all := b.deps.Choice, []*packedResponse{first}
	whole := *first
	for len(shares) <= maxChoices && len(all) < len(shares) {
		next := b.build(query, len(all))
		if next == nil {
			return nil
		}
		whole.Validity = whole.And(&next.Validity)
		if next.slow {
			break
		}
		whole.completes = whole.completes || next.completes
		all = append(all, next)
	}
	if len(all) < len(shares) {
		slow := slowResponse(&b.query)
		slow.Validity = whole.Validity
		return slow
	}
	plan, order := balance.NewPlan(shares, 1)
	whole.choice = &choice{plan: plan}
	for _, i := range order {
		whole.choice.responses = append(whole.choice.responses, all[i])
	}
	return &whole
}

// computeSize estimates the response's memory use.
func (resp *packedResponse) computeSize() {
	const perCondition = 96
	resp.size = slotBytes + cap(resp.data) + len(resp.reason.Subject) + 16*cap(resp.patch.order)
	resp.size += 8*cap(resp.Watches) + perCondition*len(resp.Conditions)
	if resp.selection != nil {
		resp.size += resp.selection.bytes()
	}
	if resp.choice != nil {
		for _, one := range resp.choice.responses {
			one.computeSize()
			resp.size += one.size
		}
	}
}

// trackedSource is a random source that records whether it was used. Answers that used it cannot be cached.
type trackedSource struct{ used bool }

func (l *trackedSource) Uint64() uint64 { l.used = true; return rand.Uint64() }
