package hostdns

import (
	"net/netip"
	"strings"
	"testing"
)

func TestBias(t *testing.T) {
	for name, c := range map[string]struct{ own, answer, prefers string }{
		"in the subnet":         {"10.0.1.21/24 fe80::1/64", "10.0.1.130 10.0.1.20 10.0.1.37", "10.0.1.20"},
		"two are equal":         {"10.0.1.21/24 fe80::1/64", "10.0.1.130 10.0.1.58 10.0.1.37", "10.0.1.37, 10.0.1.58"},
		"all are equal":         {"10.0.1.21/24 fe80::1/64", "10.0.1.130 10.0.1.131", ""},
		"one in the subnet":     {"10.0.1.21/24 fe80::1/64", "10.0.2.1 10.0.1.200", "10.0.1.200"},
		"other subnets":         {"10.0.1.21/24 fe80::1/64", "10.0.2.1 10.9.0.1", ""},
		"a host without IPv6":   {"10.0.1.21/24 ::1/128", "10.0.1.130 10.0.1.20", ""},
		"the host's own":        {"10.0.1.21/24", "10.0.1.130 10.0.1.21", "10.0.1.21"},
		"IPv6 knows no subnets": {"2001:db8:1::1/64", "2001:db8:2::1 2001:db8:ff::1", "2001:db8:2::1"},
		"no route":              {"10.0.1.21/24", "2001:db8:2::1 2001:db8:ff::1", ""},
	} {
		var own []netip.Prefix
		var addrs []netip.Addr
		for text := range strings.FieldsSeq(c.own) {
			own = append(own, netip.MustParsePrefix(text))
		}
		for text := range strings.FieldsSeq(c.answer) {
			addrs = append(addrs, netip.MustParseAddr(text))
		}
		text := bias(addrs, own, func(to netip.Addr) netip.Addr {
			if to.Is4() != own[0].Addr().Is4() {
				return netip.Addr{}
			}
			return own[0].Addr()
		})
		if got, _, _ := strings.Cut(strings.TrimPrefix(text, "glibc on this host prefers "), ", for the"); got != c.prefers {
			t.Errorf("%s: %q, want %s", name, text, c.prefers)
		}
	}
}

func TestAdvisedLimitOmitsAnAddress(t *testing.T) {
	for addresses, want := range map[int]int{2: 1, 3: 2, 10: 2} {
		if got := advisedLimit(addresses); got != want {
			t.Errorf("for %d addresses the advice is %d, want %d", addresses, got, want)
		}
	}
}
