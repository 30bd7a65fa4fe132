package dns

import (
	"context"
	"fmt"
	"hash/maphash"
	"net/netip"
	"reflect"
	"time"

	"muster/dns/balance"
	"muster/dns/dnssec"
	"muster/dns/internal/answers"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// CacheDriver calls a Cache as a worker does.
type CacheDriver struct{ c *Cache }

// NewCacheDriver returns the cache of one of several workers.
func (h *Handler) NewCacheDriver(udp bool, workers int) CacheDriver {
	return CacheDriver{h.NewCache(udp, workers)}
}

// Answer writes the reply to one query into out. ok is false if the query needs the slow path.
func (c CacheDriver) Answer(out, query []byte, client netip.Addr) (n int, ok bool) {
	c.c.Begin()
	defer c.c.End()
	return c.Again(out, query, client)
}

// Begin and Again split Answer for a batch.
func (c CacheDriver) Begin() { c.c.Begin() }

func (c CacheDriver) Again(out, query []byte, client netip.Addr) (n int, ok bool) {
	if n, ok = c.c.Answer(out, copy(out, query), client); n > wire.UDPSize {
		copy(out, c.c.Reply(out, n))
	}
	return n, ok
}

// Denies is Answer for the fast NXDOMAIN path only.
func (c CacheDriver) Denies(out, query []byte, client netip.Addr) (n int, ok bool) {
	c.c.Begin()
	defer c.c.End()
	if !c.c.usable || !c.c.query.Read(query) {
		return 0, false
	}
	copy(out, query)
	c.c.answerOptions(client)
	return c.c.deny(out, client)
}

// Stored returns the number of responses in the main table, and their size in bytes.
func (c CacheDriver) Stored() (responses, bytes int) {
	responses, _, bytes = c.c.table.Usage()
	return responses, bytes
}

// InventedBytes returns the size of the responses in the small table.
func (c CacheDriver) InventedBytes() int { return c.c.invented.Bytes() }

// Missed calls [Cache.Missed].
func (c CacheDriver) Missed() Miss { return c.c.Missed() }

// Slots returns the size of the main table.
func (c CacheDriver) Slots() int {
	_, slots, _ := c.c.table.Usage()
	return slots
}

// LargeStored returns the number of shared large responses.
func LargeStored(h *Handler) int { return int(h.large.count.Load()) }

// ReadQuery reports whether the slow path can read a message.
func ReadQuery(msg []byte) bool {
	head, ok := wire.ReadHeader(msg)
	if !ok || head.Response {
		return false
	}
	_, code := readQuery(head, msg)
	return code == 0
}

// FullReply returns the slow path's reply without any size limit.
func FullReply(h *Handler, msg []byte, udp bool) []byte {
	head, _ := wire.ReadHeader(msg)
	q, _ := readQuery(head, msg)
	q.udp = udp
	set := h.current.Load()
	m := set.compose(q, h.answerQuestion(context.Background(), set, q))
	out, err := m.Pack()
	if err != nil {
		panic(err)
	}
	return out
}

// NewCacheDriverOf returns a cache whose main table has the given size limit.
func (h *Handler) NewCacheDriverOf(bytes int) CacheDriver {
	c := h.NewCache(true, 1)
	c.table.MaxBytes = bytes
	return CacheDriver{c}
}

// Has reports whether the main table has a response to the query.
func (c CacheDriver) Has(query []byte) bool {
	q := new(answers.Query)
	return q.Read(query) && c.c.table.Find(maphash.Bytes(c.c.seed, q.WireKey()), q.WireKey()) != nil
}

// FlushMetrics calls [Cache.FlushMetrics].
func (c CacheDriver) FlushMetrics() { c.c.FlushMetrics() }

// Seed makes the cache's shuffles repeatable.
func (c CacheDriver) Seed() CacheDriver { c.c.picker.Rand.Seed(1, 2); return c }

// CachedResponse returns the identity of the cached response to a query.
func CachedResponse(c CacheDriver, query []byte) any {
	q := new(answers.Query)
	if !q.Read(query) {
		return nil
	}
	return c.c.table.Find(maphash.Bytes(c.c.seed, q.WireKey()), q.WireKey()).Response
}

// SignedSets returns the RRsets that the answer to a question needs signed, split into synthetic and known ones.
func SignedSets(h *Handler, name string, qtype uint16) (synthetic, known []string) {
	set, view := h.current.Load(), h.src.View()
	s := resolve.Signer{Resolver: set.resolver, View: view, Rand: h.rng, Get: func(of dnssec.Set) (*dnssec.Signed, error) {
		if of.Synthetic {
			synthetic = append(synthetic, of.Records[0].String())
		} else {
			known = append(known, of.Records[0].String())
		}
		return &dnssec.Signed{Records: of.Records}, nil
	}}
	a := set.resolver.Resolve(resolve.Question{Name: name, Type: qtype, Signed: true}, view, h.rng)
	if err := s.Sign(name, qtype, &a); err != nil {
		panic(err)
	}
	return synthetic, known
}

// SetAhead moves the time of the cache's last batch forward.
func (c CacheDriver) SetAhead(by time.Duration) { c.c.now = c.c.now.Add(by) }

// LargeFrom sets the number of instances from which responses are shared between workers.
func LargeFrom(h *Handler, instances int) { h.large.minInstances = instances }

// AnswerLarge answers a query from the shared cache of large responses. ok is false if that is not possible.
func AnswerLarge(h *Handler, msg []byte, client netip.Addr, udp bool) (reply []byte, ok bool) {
	head, _ := wire.ReadHeader(msg)
	q, code := readQuery(head, msg)
	if code != 0 {
		return nil, false
	}
	set := h.current.Load()
	q.client, q.udp = client.Unmap(), udp
	h.checkCookie(q, time.Now())
	q.size = h.paths.Limit(q.client, set.udpSize(q.edns, q.client), time.Now())
	r, ok := h.answerLarge(set, msg, q, true)
	return r.msg, ok
}

// CachedBytes returns the address of a cached response's bytes. The response must be cached.
func CachedBytes(c CacheDriver, query []byte) *byte {
	return &CachedResponse(c, query).(*answers.Response).Key()[0]
}

// CheckPatches compares each patched response with a rebuilt one. It returns a counter of the patches.
func CheckPatches(h *Handler, failed func(what string)) *int {
	n := new(int)
	h.large.patched = func(resp, rebuilt *answers.Response) {
		*n++
		a, b := *resp, *rebuilt
		for _, i := range []*answers.Response{&a, &b} {
			i.Watches, i.Size, i.Cell, i.Instances, i.Patch.Sample = nil, 0, 0, 0, nil
			i.Patch.Weights = balance.Weights{}
		}
		if !reflect.DeepEqual(a, b) {
			failed(fmt.Sprintf("patched\n%+v\nanew\n%+v", a, b))
		}
	}
	return n
}

// WithoutHedges turns off hedged requests to the current recursors, so that tests can count queries on a slow machine.
func (h *Handler) WithoutHedges() *Handler {
	h.current.Load().recursor.DisableHedging()
	return h
}

// SignOnOneProcessor gives a new handler the signing budget of a machine with one processor. One goroutine can exhaust
// that budget, which it cannot do on a large machine.
func (h *Handler) SignOnOneProcessor() { h.signatures = dnssec.NewSignatureCache(1) }
