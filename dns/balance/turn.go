package balance

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"

	"muster/dns/siphash"
)

const (
	// seedLifetime is how many seconds a client keeps the same selection.
	seedLifetime = 600
	// golden is 2^64 divided by the golden ratio. Its multiples are evenly spread.
	golden = 0x9e3779b97f4a7c15
)

// scramble is the finalizer of SplitMix64. Each output bit depends on all input bits.
func scramble(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// ClientSeed returns a client's seed at a Unix time. It is the same on all agents and never 0. Different clients change
// seeds at different times.
func ClientSeed(client netip.Addr, now int64) Seed {
	b := client.As16()
	who := scramble(binary.BigEndian.Uint64(b[8:]) + scramble(binary.BigEndian.Uint64(b[:8])+golden))
	when := (uint64(now) + who%seedLifetime) / seedLifetime
	return Seed(scramble(who+when*golden) | 1)
}

// Position returns the record's position on the ring. It depends only on the instance's node and ID, so it is stable
// when other instances change.
func (s Share) Position() uint64 {
	if s.Instance == nil {
		return 0
	}
	return Position(s.Instance.Node, s.Instance.ID)
}

// Position is [Share.Position] for a node and an instance ID.
func Position(node, id string) uint64 {
	var space [128]byte
	name := append(space[:0], node...)
	name = append(append(name, 0), id...)
	return siphash.Sum64([16]byte{}, name)
}

// ring returns the indexes of shares, sorted by priority and ring position.
func ring(shares []Share) []int {
	type at struct {
		priority, index int
		place           uint64
	}
	places := make([]at, len(shares))
	for i, s := range shares {
		places[i] = at{s.Priority, i, s.Position()}
	}
	slices.SortFunc(places, func(a, b at) int {
		switch {
		case a.priority != b.priority:
			return cmp.Compare(a.priority, b.priority)
		case a.place != b.place:
			return cmp.Compare(a.place, b.place)
		}
		return cmp.Compare(a.index, b.index)
	})
	order := make([]int, len(shares))
	for i, p := range places {
		order[i] = p.index
	}
	return order
}
