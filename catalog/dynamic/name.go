package dynamic

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Name is the owner name of records. It holds the labels from the root down, in lower case, each after its length. So a
// name is a prefix of the names below it, and they sort together.
//
// Names under the agents' domain are relative and apply to both domain and alt_domain. The empty name is the domain
// itself. Reverse names are absolute and start with the root label.
type Name string

const root = "\x00"

// Maximum lengths of a label and a name in bytes (RFC 1035 section 2.3.4). The domain uses part of the name.
const maxLabel, maxName = 63, 255

// MakeName builds a name from unescaped labels in their usual order.
func MakeName(labels []string, absolute bool) Name {
	b := make([]byte, 0, 64)
	if absolute {
		b = append(b, root...)
	}
	for _, l := range slices.Backward(labels) {
		b = append(b, byte(len(l)))
		for i := range len(l) {
			b = append(b, lower(l[i]))
		}
	}
	return Name(b)
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		c += 'a' - 'A'
	}
	return c
}

// Absolute reports whether the name lies outside the agents' domain.
func (n Name) Absolute() bool { return strings.HasPrefix(string(n), root) }

// Labels returns the labels of the name in their usual order.
func (n Name) Labels() []string {
	var out []string
	for rest := strings.TrimPrefix(string(n), root); rest != "" && int(rest[0]) < len(rest); {
		end := 1 + int(rest[0])
		out, rest = append(out, rest[1:end]), rest[end:]
	}
	slices.Reverse(out)
	return out
}

// Above yields the name's ancestors, nearest first, up to the domain or the root.
func (n Name) Above(yield func(Name) bool) {
	labels := n.Labels()
	for i := range labels {
		if !yield(MakeName(labels[i+1:], n.Absolute())) {
			return
		}
	}
}

// String returns the name in zone file form: relative, "@" for the domain, or absolute with a trailing dot.
func (n Name) String() string {
	labels := n.Labels()
	var b strings.Builder
	for i, l := range labels {
		if i > 0 {
			b.WriteByte('.')
		}
		for _, c := range []byte(l) {
			switch {
			case strings.IndexByte(`.\"();@$ `, c) >= 0:
				b.WriteByte('\\')
				b.WriteByte(c)
			case c <= ' ' || c >= 0x7f:
				fmt.Fprintf(&b, "\\%03d", c)
			default:
				b.WriteByte(c)
			}
		}
	}
	switch {
	case n.Absolute():
		return b.String() + "."
	case len(labels) == 0:
		return "@"
	}
	return b.String()
}

// ParseName is the inverse of String.
func ParseName(text string) (Name, error) {
	if text == "@" {
		return "", nil
	}
	var labels []string
	var label []byte
	absolute, size := false, 1
	end := func() error {
		if len(label) == 0 || len(label) > maxLabel {
			return fmt.Errorf("%q: a label has 1 to %d octets", text, maxLabel)
		}
		size += 1 + len(label)
		labels, label = append(labels, string(label)), nil
		return nil
	}
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '.':
			if err := end(); err != nil {
				return "", err
			}
			absolute = i == len(text)-1
			continue
		case c == '\\' && i+3 < len(text) && digits(text[i+1:i+4]):
			n := int(text[i+1]-'0')*100 + int(text[i+2]-'0')*10 + int(text[i+3]-'0')
			if n > 255 {
				return "", fmt.Errorf("%q: \\%s is not an octet", text, text[i+1:i+4])
			}
			c, i = byte(n), i+3
		case c == '\\' && i+1 < len(text):
			i++
			c = text[i]
		}
		label = append(label, c)
	}
	if !absolute {
		if err := end(); err != nil {
			return "", err
		}
	}
	if size > maxName {
		return "", fmt.Errorf("%.40q... has %d octets, the limit is %d", text, size, maxName)
	}
	return MakeName(labels, absolute), nil
}

func digits(s string) bool { return strings.Trim(s, "0123456789") == "" }

// MarshalText implements encoding.TextMarshaler. A name may hold any bytes, which JSON strings cannot carry.
func (n Name) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Name) UnmarshalText(text []byte) error {
	read, err := ParseName(string(text))
	*n = read
	return err
}

// Address returns the IP address of a reverse name.
func (n Name) Address() (netip.Addr, bool) {
	labels := n.Labels()
	if !n.Absolute() || len(labels) < 3 || labels[len(labels)-1] != "arpa" {
		return netip.Addr{}, false
	}
	digits := labels[:len(labels)-2]
	var text strings.Builder
	switch {
	case labels[len(labels)-2] == "in-addr" && len(digits) == 4:
		fmt.Fprintf(&text, "%s.%s.%s.%s", digits[3], digits[2], digits[1], digits[0])
	case labels[len(labels)-2] == "ip6" && len(digits) == 32:
		for i := range digits {
			if i > 0 && i%4 == 0 {
				text.WriteByte(':')
			}
			text.WriteString(digits[len(digits)-1-i])
		}
	default:
		return netip.Addr{}, false
	}
	a, err := netip.ParseAddr(text.String())
	return a, err == nil && a.Zone() == ""
}
