// Package siphash implements a fast keyed hash. Without the key, nobody can choose data with a given hash.
package siphash

import (
	"encoding/binary"
	"math/bits"
)

// Sum64 returns SipHash-2-4 of data under a 128-bit key. RFC 9018 section 4.4 requires it for server cookies. See J.-P.
// Aumasson and D. J. Bernstein, "SipHash: a fast short-input PRF".
func Sum64(key [16]byte, data []byte) uint64 {
	k0, k1 := binary.LittleEndian.Uint64(key[:8]), binary.LittleEndian.Uint64(key[8:])
	s := state{k0 ^ 0x736f6d6570736575, k1 ^ 0x646f72616e646f6d, k0 ^ 0x6c7967656e657261, k1 ^ 0x7465646279746573}
	last := uint64(len(data)) << 56
	for ; len(data) >= 8; data = data[8:] {
		s = s.word(binary.LittleEndian.Uint64(data))
	}
	for i, c := range data {
		last |= uint64(c) << (8 * i)
	}
	s = s.word(last)
	s.v2 ^= 0xff
	s = s.rounds(4)
	return s.v0 ^ s.v1 ^ s.v2 ^ s.v3
}

// state is the hash's four words. It is a struct and is passed by value, so that it stays in registers.
type state struct{ v0, v1, v2, v3 uint64 }

// word absorbs eight bytes with two rounds.
func (s state) word(m uint64) state {
	s.v3 ^= m
	s = s.rounds(2)
	s.v0 ^= m
	return s
}

func (s state) rounds(n int) state {
	for range n {
		s.v0 += s.v1
		s.v1 = bits.RotateLeft64(s.v1, 13) ^ s.v0
		s.v0 = bits.RotateLeft64(s.v0, 32)
		s.v2 += s.v3
		s.v3 = bits.RotateLeft64(s.v3, 16) ^ s.v2
		s.v0 += s.v3
		s.v3 = bits.RotateLeft64(s.v3, 21) ^ s.v0
		s.v2 += s.v1
		s.v1 = bits.RotateLeft64(s.v1, 17) ^ s.v2
		s.v2 = bits.RotateLeft64(s.v2, 32)
	}
	return s
}
