package dns

import (
	"context"
	"fmt"
	"hash/maphash"
	"net/netip"
	"reflect"
	"time"

	"muster/dns/dnssec"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// CacheDriver lets tests ask a worker's cache, as a worker does.
type CacheDriver struct{ c *Cache }

// NewCacheDriver returns the cache of one of several workers.
func (h *Handler) NewCacheDriver(udp bool, workers int) CacheDriver {
	return CacheDriver{h.NewCache(udp, workers)}
}

// Answer writes the reply to one query into out. It is not ok when the slow path has to answer.
func (c CacheDriver) Answer(out, query []byte, client netip.Addr) (n int, ok bool) {
	c.c.Begin()
	defer c.c.End()
	return c.Again(out, query, client)
}

// Begin and Again are Answer for the queries of a batch.
func (c CacheDriver) Begin() { c.c.Begin() }

func (c CacheDriver) Again(out, query []byte, client netip.Addr) (n int, ok bool) {
	if n, ok = c.c.Answer(out, copy(out, query), client); n > wire.UDPSize {
		copy(out, c.c.Reply(out, n))
	}
	return n, ok
}

// Denies is Answer for names that are denied at once. It is not ok when something else has to answer.
func (c CacheDriver) Denies(out, query []byte, client netip.Addr) (n int, ok bool) {
	c.c.Begin()
	defer c.c.End()
	if !c.c.usable || !c.c.query.read(query) {
		return 0, false
	}
	copy(out, query)
	return c.c.deny(out, client)
}

// Kept returns how many answers the table holds, and how many bytes they take.
func (c CacheDriver) Kept() (answers, bytes int) { return c.c.table.count, c.c.table.bytes }

// ReadQuery reports whether the slow path can read a message.
func ReadQuery(msg []byte) bool {
	head, ok := wire.ReadHeader(msg)
	if !ok || head.Response {
		return false
	}
	_, code := readQuery(head, msg)
	return code == 0
}

// Whole is the slow path's reply to a query, not cut to any size.
func Whole(h *Handler, msg []byte, udp bool) []byte {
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

// NewCacheDriverOf returns a cache whose table is bounded to so many bytes.
func (h *Handler) NewCacheDriverOf(bytes int) CacheDriver {
	c := h.NewCache(true, 1)
	c.table.maxBytes = bytes
	return CacheDriver{c}
}

// Has reports whether an answer to a query is kept in the table.
func (c CacheDriver) Has(query []byte) bool {
	q := new(simpleQuery)
	return q.read(query) && c.c.table.find(maphash.Bytes(c.c.seed, q.wireKey()), q.wireKey()) != nil
}

// Idle hands over what was counted.
func (c CacheDriver) Idle() { c.c.Idle() }

// Seed makes what the cache draws the same in every run.
func (c CacheDriver) Seed() CacheDriver { c.c.picker.Rand.Seed(1, 2); return c }

// KeptImage identifies what the table keeps of a query; nil: nothing.
func KeptImage(c CacheDriver, query []byte) any {
	q := new(simpleQuery)
	if !q.read(query) {
		return nil
	}
	return c.c.table.find(maphash.Bytes(c.c.seed, q.wireKey()), q.wireKey()).packedResponse
}

// SignedSets returns the record sets in the answer to a question that needs signatures: those that anybody can bring about, and the others.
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
	if err := s.Sign(name, qtype, false, &a); err != nil {
		panic(err)
	}
	return synthetic, known
}

// SetAhead has a cache believe that its clock was ahead when it last looked.
func (c CacheDriver) SetAhead(by time.Duration) { c.c.now = c.c.now.Add(by) }

// LargeFrom sets from how many instances on a handler keeps answers for all workers together.
func LargeFrom(h *Handler, instances int) { h.large.minInstances = instances }

// AnswerLarge has a query answered as the slow path answers one about a large service. It is not ok when that needs a decision of its own.
func AnswerLarge(h *Handler, msg []byte, client netip.Addr, udp bool) (reply []byte, ok bool) {
	head, _ := wire.ReadHeader(msg)
	q, code := readQuery(head, msg)
	if code != 0 {
		return nil, false
	}
	set := h.current.Load()
	q.client, q.udp = client.Unmap(), udp
	q.size = h.paths.Limit(q.client, set.udpSize(q.edns, q.client), time.Now())
	r, ok := h.answerLarge(set, msg, q, true)
	return r.msg, ok
}

// KeptWire identifies the memory of what the table keeps of a query. It must be kept.
func KeptWire(c CacheDriver, query []byte) *byte {
	return &KeptImage(c, query).(*packedResponse).data[0]
}

// CheckPatches has each image that was patched compared with one that is made anew. It returns how many there were.
func CheckPatches(h *Handler, failed func(what string)) *int {
	n := new(int)
	h.large.patched = func(resp, rebuilt *packedResponse) {
		*n++
		a, b := *resp, *rebuilt
		for _, i := range []*packedResponse{&a, &b} {
			i.watches, i.size, i.cell, i.instances, i.patch.sample = nil, 0, 0, 0, nil
		}
		if !reflect.DeepEqual(a, b) {
			failed(fmt.Sprintf("patched\n%+v\n%+v\nanew\n%+v\n%+v", a, a.selection, b, b.selection))
		}
	}
	return n
}
