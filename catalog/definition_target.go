package catalog

import (
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// maxExpectBytes bounds an expect pattern. Matching time grows with its length.
const maxExpectBytes = 1024

// DNSTypes returns the record types that a DNS check may query, with their numbers.
func DNSTypes() map[string]uint16 {
	return map[string]uint16{
		"A": 1, "NS": 2, "CNAME": 5, "SOA": 6, "PTR": 12, "MX": 15, "TXT": 16, "AAAA": 28, "SRV": 33,
	}
}

// DNSRcodes returns the response codes that a DNS check may expect, with their numbers.
func DNSRcodes() map[string]uint16 {
	return map[string]uint16{"NOERROR": 0, "FORMERR": 1, "SERVFAIL": 2, "NXDOMAIN": 3, "NOTIMP": 4, "REFUSED": 5}
}

func (d *CheckDefinition) validateQuestion(p *Problems) {
	if name := strings.TrimSuffix(d.DNSName, "."); d.DNSName == "" {
		p.add("dns_name", "is missing; a dns check asks for a name, such as \"example.com\"")
	} else if len(name) > 253 || HasControl(name) || slices.ContainsFunc(strings.Split(name, "."), func(label string) bool {
		return len(label) > 63 || label == "" && name != ""
	}) {
		p.add("dns_name", "%q is not a domain name", d.DNSName)
	}
	if types := DNSTypes(); d.DNSType != "" && types[strings.ToUpper(d.DNSType)] == 0 {
		p.add("dns_type", "%q is not one of %s", d.DNSType, joinKeys(types))
	}
	rcodes := DNSRcodes()
	if _, ok := rcodes[strings.ToUpper(d.DNSRcode)]; !ok && d.DNSRcode != "" {
		p.add("dns_rcode", "%q is not one of %s", d.DNSRcode, joinKeys(rcodes))
	}
}

func joinKeys(names map[string]uint16) string {
	return strings.Join(slices.Sorted(maps.Keys(names)), ", ")
}

// validateUnusedKeys rejects keys that belong to another kind. Consul's keys and those that earlier releases accepted
// stay allowed.
func (d *CheckDefinition) validateUnusedKeys(p *Problems, k Kind) {
	for _, f := range []struct {
		key   string
		set   bool
		kinds []Kind
	}{
		{"expect_status", d.ExpectStatus != "", []Kind{KindHTTP}},
		{"expect_body", d.ExpectBody != "", []Kind{KindHTTP}},
		{"http2", d.HTTP2, []Kind{KindHTTP}},
		{"send", d.Send != "", []Kind{KindTCP, KindUDP}},
		{"expect", d.Expect != "", []Kind{KindTCP, KindUDP}},
		{"dns_name", d.DNSName != "", []Kind{KindDNS}},
		{"dns_type", d.DNSType != "", []Kind{KindDNS}},
		{"dns_rcode", d.DNSRcode != "", []Kind{KindDNS}},
		{"dns_records", len(d.DNSRecords) > 0, []Kind{KindDNS}},
		{"max_age", d.MaxAge != 0, []Kind{KindFile}},
		{"hold", d.Hold, []Kind{KindHTTP, KindTCP, KindGRPC}},
		{"tls_ca_file", d.TLSCAFile != "", []Kind{KindHTTP, KindTCP, KindGRPC}},
		{"tls_cert_file", d.TLSCertFile != "", []Kind{KindHTTP, KindTCP, KindGRPC}},
	} {
		if f.set && !slices.Contains(f.kinds, k) {
			p.add(f.key, "has no effect on a %s check", k)
		}
	}
}

func (d *CheckDefinition) validateExpected(p *Problems) {
	if _, err := ParseCodes(d.ExpectStatus); err != nil {
		p.add("expect_status", "%v", err)
	}
	for _, x := range []struct{ key, pattern string }{{"expect_body", d.ExpectBody}, {"expect", d.Expect}} {
		if len(x.pattern) > maxExpectBytes {
			p.add(x.key, "has %d bytes, the limit is %d", len(x.pattern), maxExpectBytes)
		} else if _, err := regexp.Compile(x.pattern); err != nil {
			p.add(x.key, "%v", err)
		}
	}
	if d.DNSRcode != "" && !strings.EqualFold(d.DNSRcode, "NOERROR") && len(d.DNSRecords) > 0 {
		p.add("dns_records", "an answer with %s has none", d.DNSRcode)
	}
}

func (d *CheckDefinition) validateTLS(p *Problems) {
	if (d.TLSCertFile == "") != (d.TLSKeyFile == "") {
		p.add("tls_cert_file", "tls_cert_file and tls_key_file must be set together")
	}
}

func (d *CheckDefinition) validatePid(p *Problems) {
	key := "pid"
	switch {
	case d.Pid == 0 && d.PidFile == "":
		return
	case d.Pid != 0 && d.PidFile != "":
		p.add("pid_file", "pid already says which process to watch")
		return
	case d.Pid == 0:
		key = "pid_file"
	}
	switch {
	case !d.Kind().Probing():
		p.add(key, "has no effect on a %s check, which has nothing to probe", d.Kind())
	case runtime.GOOS != "linux":
		p.add(key, "processes can be watched on Linux only")
	}
}

// Codes is a set of HTTP status codes.
type Codes [][2]int // inclusive ranges

// Has reports whether a code is in the set.
func (c Codes) Has(code int) bool {
	return slices.ContainsFunc(c, func(r [2]int) bool { return r[0] <= code && code <= r[1] })
}

// ParseCodes parses a set of status codes such as "200-299,401". The empty string is the empty set.
func ParseCodes(s string) (Codes, error) {
	if s == "" {
		return nil, nil
	}
	var out Codes
	for part := range strings.SplitSeq(s, ",") {
		from, to, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			to = from
		}
		a, errA := strconv.Atoi(strings.TrimSpace(from))
		b, errB := strconv.Atoi(strings.TrimSpace(to))
		if errA != nil || errB != nil || a < 100 || b > 599 || a > b {
			return nil, Errorf(Invalid, "%q is not a status or a range within 100-599, as in \"200-299,401\"", part)
		}
		out = append(out, [2]int{a, b})
	}
	return out, nil
}
