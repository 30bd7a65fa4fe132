package dns

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
)

// Explanation is an answer together with how it was found. Its rows belong to the catalog and must not be modified.
type Explanation struct {
	Question Question
	Answer   Answer // one possible answer; selection and order differ between queries
	// Steps are the names looked up: the query name, then the CNAME targets. It is empty if the catalog was not read.
	Steps []*Step
	// Index and Age describe the view that was used, which may be another datacenter's; see Answer.Copy. Until the
	// catalog is loaded, Ready is false and Index is 0.
	Index uint64
	Age   time.Duration
	Ready bool
	// Recursors would be asked for the rest of the answer, if the client may use them. An explanation does not ask
	// them.
	Recursors []string
	// Message describes the packed reply. Only the handler sets it.
	Message Message
}

// Message describes how an answer fits into a reply, for a client that announces the same UDP size as we do.
type Message struct {
	Limit     int  // size limit in bytes
	Size      int  // size in bytes, for a client on loopback
	Sent      int  // answer records that fit
	Truncated bool // TC is set; the client should retry over TCP
}

// Explain is Resolve with a trace of each step. It uses rng exactly as Resolve does.
func (r *Resolver) Explain(q Question, v View, rng *rand.Rand) Explanation {
	t := &trace{}
	e := Explanation{Question: q, Answer: r.resolve(q, v, rng, t, nil), Steps: t.steps, Age: v.Age, Ready: v.Ready}
	if v.Ready {
		e.Index = v.Snapshot.Index
	}
	if c := e.Answer.Copy; c.Datacenter != "" {
		e.Index, e.Age = c.Index, c.Age
	}
	return e
}

// NewQuestion parses a name, with or without the final dot, and a type such as "A" or "TYPE65" in any case. Errors have
// the code Invalid.
func NewQuestion(name, qtype string, udp bool) (Question, error) {
	t, err := parseType(qtype)
	if err != nil {
		return Question{}, err
	}
	spelled, ok := normalizeName(name)
	if !ok {
		return Question{}, catalog.Errorf(catalog.Invalid, "%.80q is not a domain name (labels of 1 to 63 octets, 255 in all)", name)
	}
	return Question{Name: spelled, Type: t, UDP: udp}, nil
}

// normalizeName returns a name as it would be after packing and unpacking, with special bytes escaped.
func normalizeName(name string) (string, bool) {
	if _, ok := dns.IsDomainName(name); !ok || name == "" {
		return "", false
	}
	msg := make([]byte, MaxName)
	if _, err := dns.PackDomainName(dns.Fqdn(name), msg, 0, nil, false); err != nil {
		return "", false
	}
	spelled, _, err := dns.UnpackDomainName(msg, 0)
	return spelled, err == nil
}

// parseType parses a type name, or TYPE and a number (RFC 3597 section 5).
func parseType(text string) (uint16, error) {
	upper := strings.ToUpper(text)
	if t, ok := dns.StringToType[upper]; ok {
		return t, nil
	}
	if digits, ok := strings.CutPrefix(upper, "TYPE"); ok {
		if n, err := strconv.ParseUint(digits, 10, 16); err == nil {
			return uint16(n), nil
		}
	}
	return 0, catalog.Errorf(catalog.Invalid, "%.40q is not a record type such as A, SRV or TYPE65", text)
}

// TypeName returns the name of the query type, such as "A" or "TYPE65280".
func (q Question) TypeName() string { return dns.Type(q.Type).String() }

// RcodeName returns the name of the response code, such as "NXDOMAIN".
func (a *Answer) RcodeName() string { return RcodeName(a.Rcode) }

// ZoneText returns records in zone file format, with one space between fields.
func ZoneText(records []dns.RR) []string {
	out := make([]string, len(records))
	for i, rr := range records {
		out[i] = strings.ReplaceAll(rr.String(), "\t", " ") // tabs inside strings are escaped
	}
	return out
}
