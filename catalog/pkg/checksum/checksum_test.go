package checksum

import (
	"errors"
	"testing"
)

// The CRC-32C of these digits is the algorithm's published check value, e3069283.
const digits = "123456789"

func TestSumOfParts(t *testing.T) {
	if got := Sum([]byte(digits[:4]), nil, []byte(digits[4:])); got != 0xe3069283 {
		t.Errorf("sum %08x", got)
	}
}

func TestLayouts(t *testing.T) {
	for name, c := range map[string]struct {
		add    func([]byte) []byte
		cut    func([]byte) ([]byte, error)
		stored string
	}{
		"trailer": {AppendTrailer, CutTrailer, digits + "\xe3\x06\x92\x83"},
		"header":  {PrependHeader, CutHeader, "crc32c e3069283\n" + digits},
	} {
		t.Run(name, func(t *testing.T) {
			if got := c.add([]byte(digits)); string(got) != c.stored {
				t.Errorf("stored %q, want %q", got, c.stored)
			}
			if got, err := c.cut([]byte(c.stored)); err != nil || string(got) != digits {
				t.Errorf("read %q, %v", got, err)
			}
			for i := range len(c.stored) {
				flipped := []byte(c.stored)
				flipped[i] ^= 1
				for _, damaged := range [][]byte{flipped, []byte(c.stored[:i])} {
					if _, err := c.cut(damaged); !errors.Is(err, ErrMismatch) {
						t.Errorf("%q: error %v", damaged, err)
					}
				}
			}
		})
	}
}
