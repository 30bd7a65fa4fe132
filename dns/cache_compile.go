package dns

import (
	"math/bits"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/miekg/dns"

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
	anyOverUDP  // it gets fewer records; only large responses are shared between UDP and TCP
	firstWinner // the bits from here on number the winner of a choice, from 1
)

// withWinner returns the variant for one of the answers among which a reply chooses.
func (v variant) withWinner(winner int) variant { return v + firstWinner*variant(winner+1) }

// winner is the argument of withWinner, or -1.
func (v variant) winner() int { return int(v/firstWinner) - 1 }

// mix returns the hash of this variant of a question. No two variants get the same. The winners of a choice differ only
// in high bits, and the product spreads them over a table.
func (v variant) mix(hash uint64) uint64 {
	const odd = 0x9e3779b97f4a7c15
	return hash ^ bits.RotateLeft64(uint64(v)*odd, 32)
}

// replyWait is how long a response that lacks a recursor's reply counts as not cached yet. Afterwards it counts as never
// cached; see [Lane].
const replyWait = time.Second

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
	resp = b.build(query)
	if resp != nil {
		resp.Validity = b.deps.Validity
		resp.Inventable = b.deps.Inventable
		resp.Conditional = !resp.OnlyWatches()
		resp.ComputeSize()
	}
	return resp
}

// build builds the response of the builder's variant.
func (b *builder) build(query *query) (resp *answers.Response) {
	b.deps = &resolve.Dependencies{Recent: &b.h.recent}
	b.deps.Restrict(b.only)
	b.source.used = false
	a, ok := b.resolve(query.question)

	hasChoice := b.deps.Choice != nil
	wanted := b.variant.winner()
	switch {
	case hasChoice && wanted < 0:
		return b.buildChoice()
	case wanted >= 0 && (!hasChoice || b.deps.Winner != wanted):
		return nil // the copy of another datacenter has changed since the draw
	case !ok:
		return nil
	}

	completes := b.set.completes(&a)
	forwarded := a.Reason.Kind == resolve.NotInZone && b.set.recursor != nil
	fast := !forwarded && !b.source.used && !b.deps.PerReply
	lacksReply := false // of a recursor
	if fast && completes && b.variant&completedVariant != 0 {
		lacksReply = !b.complete(&a)
		fast = !lacksReply
	}
	worthPatching := b.only.Entries != nil || a.Instances >= min(minPatched, b.h.large.minInstances)
	patchable := worthPatching && b.variant == 0 && b.patchable(&b.query, &a, b.deps)
	if b.only.Entries != nil {
		a.Extra = nil
	}
	if fast {
		resp = b.buffers.Pack(&b.query, b.set.compose(query, a), &a, b.deps, patchable)
	}
	if resp == nil {
		resp = answers.Slow(&b.query)
	}
	if lacksReply {
		resp.Pending = b.now.Add(replyWait)
	}
	resp.Completes, resp.Unsigned = completes, a.Unsigned != resolve.OK
	resp.Cell = b.hitCell(b.query.Qtype, resp.Rcode(), false)
	resp.Reason = a.Reason
	resp.Instances = a.Instances
	resp.Patch.Generation = b.generation
	resp.Patch.Version = b.view.Snapshot.Version()
	return resp
}

// resolve returns the catalog's answer, with signatures if the variant has them. ok is false if only the slow path can
// get those.
func (b *builder) resolve(of dns.Question) (a resolve.Answer, ok bool) {
	q := resolve.Question{
		Name: of.Name, Type: of.Qtype, UDP: b.udp, NoEDNS: b.variant&limitedVariant != 0, Ticket: b.missed.ticket,
	}
	if b.variant&signedVariant != 0 {
		return b.resolveSigned(q)
	}
	return b.set.resolver.ResolveTracked(q, b.view, b.rng, b.deps), true
}

// buildChoice builds the response for a question that has one of several answers. Each of those is built when it first
// wins, and reads the whole service. For a large service that would hold the worker up too long.
func (b *builder) buildChoice() *answers.Response {
	if b.deps.Choice.Len() >= b.h.large.minInstances {
		return answers.Slow(&b.query)
	}
	return answers.ChoiceAmong(&b.query, b.deps.Choice)
}

// trackedSource is a random source that records whether it was used. Answers that used it cannot be cached.
type trackedSource struct{ used bool }

func (l *trackedSource) Uint64() uint64 { l.used = true; return rand.Uint64() }
