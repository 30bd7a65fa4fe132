package dnssec

import (
	"bytes"

	"github.com/miekg/dns"
)

// Names in these functions are lower case and in wire format. The canonical order (RFC 4034 section 6.1) compares
// labels from the right, byte by byte.

const (
	maxName  = 255
	maxLabel = 63
)

func wireOf(name string) ([]byte, error) {
	wire := make([]byte, maxName+1)
	end, err := dns.PackDomainName(dns.CanonicalName(name), wire, 0, nil, false)
	return wire[:end], err
}

// predecessor returns a name that sorts shortly before name. Only names with a label that ends in byte 255 lie between
// them, and we have none.
func predecessor(name []byte) []byte {
	size := int(name[0])
	label, rest := bytes.Clone(name[1:1+size]), name[1+size:]
	last := label[size-1]
	switch {
	case last == 0 && size == 1:
		return rest // name is its parent's first child
	case last == 0:
		return lastBelow(label[:size-1], rest)
	case last == '[':
		last = '@' // skip the upper-case letters, which sort as lower case
	default:
		last--
	}
	label[size-1] = last
	if size < maxLabel && len(name) < maxName {
		return join(append(label, 0xff), rest)
	}
	return lastBelow(label, rest)
}

// lastBelow returns a late name below a label, or the label's own name if it is too long to have children.
func lastBelow(label, rest []byte) []byte {
	own := join(label, rest)
	if len(own)+2 > maxName {
		return own
	}
	return join([]byte{0xff}, own)
}

// successor returns the first name after name and all its descendants, or nil if there is none.
func successor(name []byte) []byte {
	size := int(name[0])
	if size == 0 {
		return nil
	}
	label, rest := bytes.Clone(name[1:1+size]), name[1+size:]
	if size < maxLabel && len(name) < maxName {
		return join(append(label, 0), rest)
	}
	label = bytes.TrimRight(label, "\xff")
	if len(label) == 0 {
		return successor(rest)
	}
	last := &label[len(label)-1]
	if *last++; *last == 'A' {
		*last = '['
	}
	return join(label, rest)
}

func join(label, rest []byte) []byte {
	out := make([]byte, 0, 1+len(label)+len(rest))
	return append(append(append(out, byte(len(label))), label...), rest...)
}
