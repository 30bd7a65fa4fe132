package catalog

import (
	"cmp"
	"math/bits"
	"net/netip"
	"strings"
	"unicode/utf8"
)

// Maximum lengths of a DNS label and name in bytes (RFC 1035 section 2.3.4).
const (
	maxLabel = 63
	maxName  = 253
)

// maxRowName is the maximum length of a service or node name in bytes, regardless of DNS.
const maxRowName = 512

// ValidName rejects names that no service or node can have. It accepts names that DNS cannot carry, because programs
// register names such as com.example.Greeter and look them up over HTTP.
func ValidName(name string) error {
	switch {
	case name == "":
		return Errorf(Invalid, "is missing")
	case HasControl(name):
		return Errorf(Invalid, "%q contains a control character", name)
	case !utf8.ValidString(name):
		return Errorf(Invalid, "%q is not UTF-8", name)
	case len(name) > maxRowName:
		return Errorf(Invalid, "%.20q... has %d bytes, the limit is %d", name, len(name), maxRowName)
	}
	return nil
}

// ValidServiceName returns an Invalid error unless the name fits one DNS label of letters, digits, '-' and '_'.
func ValidServiceName(name string) error {
	return validLabel("service name", name)
}

// ValidNodeName is like ValidServiceName, but allows several labels. The length limit leaves room for
// ".node.DC.DOMAIN".
func ValidNodeName(name string) error {
	if len(name) > maxName-64 {
		return Errorf(Invalid, "node name %.20q... has %d octets, the limit for DNS is %d", name, len(name), maxName-64)
	}
	for label := range strings.SplitSeq(name, ".") {
		if err := validLabel("node name", label); err != nil {
			if name == "" {
				return Errorf(Invalid, "node name is missing")
			}
			return err
		}
	}
	return nil
}

func validLabel(what, label string) error {
	if label == "" {
		return Errorf(Invalid, "%s is missing or has an empty label", what)
	}
	if len(label) > maxLabel {
		return Errorf(Invalid, "%s %.20q... has %d octets, a DNS label holds %d", what, label, len(label), maxLabel)
	}
	for _, r := range label {
		if r >= utf8.RuneSelf || !isLDH(byte(r)) {
			return Errorf(Invalid, "%s %q: character %q is not allowed in a DNS name (use letters, digits, '-' and '_')", what, label, r)
		}
	}
	return nil
}

func isLDH(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '_'
}

// Fold lower-cases only the ASCII letters of s, as DNS does (RFC 4343). It allocates nothing if s has no upper-case
// letter.
func Fold(s string) string {
	for i := range len(s) {
		if 'A' <= s[i] && s[i] <= 'Z' {
			b := []byte(s)
			for j := i; j < len(b); j++ {
				if 'A' <= b[j] && b[j] <= 'Z' {
					b[j] += 'a' - 'A'
				}
			}
			return string(b)
		}
	}
	return s
}

// EqualFold reports whether Fold(a) == Fold(b), without an allocation.
func EqualFold(a, b string) bool { return len(a) == len(b) && CompareFold(a, b) == 0 }

// CompareFold is strings.Compare of Fold(a) and Fold(b), without an allocation.
func CompareFold(a, b string) int {
	n := min(len(a), len(b))
	i := 0
	for ; i+8 <= n; i += 8 {
		if differ := load64(a[i:]) ^ load64(b[i:]); differ != 0 {
			i += bits.TrailingZeros64(differ) / 8
			break
		}
	}
	for ; i < n; i++ {
		if x, y := a[i], b[i]; x != y {
			if x, y = FoldByte(x), FoldByte(y); x != y {
				return cmp.Compare(x, y)
			}
		}
	}
	return cmp.Compare(len(a), len(b))
}

// load64 returns the first eight bytes of s as a number. It compiles to one load.
func load64(s string) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}

// FoldByte lowercases an ASCII letter, and returns any other byte unchanged.
func FoldByte(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		c += 'a' - 'A'
	}
	return c
}

// ValidHostName returns an Invalid error unless the name can be a host name in a DNS answer. A trailing dot is allowed.
func ValidHostName(name string) error {
	name = strings.TrimSuffix(name, ".")
	if len(name) > maxName {
		return Errorf(Invalid, "host name %.20q... has %d octets, DNS allows %d", name, len(name), maxName)
	}
	for label := range strings.SplitSeq(name, ".") {
		if err := validLabel("host name", label); err != nil {
			return err
		}
	}
	return nil
}

// MistypedIP reports whether an address can only be a mistyped IP address, such as 10.0.0.256, 10.0.0 or 010.0.0.1. No
// host name consists only of digits (RFC 1123 section 2.1).
func MistypedIP(address string) bool {
	if _, err := netip.ParseAddr(address); err == nil || address == "" {
		return false
	}
	return strings.Trim(address, "0123456789.") == ""
}
