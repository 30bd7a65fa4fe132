package resolve

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/health"
	"muster/dns/internal/wire"
)

// Kind classifies why an answer is what it is. The set is closed.
type Kind int

// The kinds of reason. A comment that starts with "Subject" says what Reason.Subject holds.
const (
	OK                Kind = iota
	NoSuchType             // the name exists and has no records of the type asked
	WrongFamily            // the name has addresses only of the other family
	EmptyNonTerminal       // names exist below this one, but it has no records
	UnknownService         // Subject is the service
	UnknownTag             // Subject is a tag that no instance of the service has
	Unhealthy              // no instance is healthy enough; Tally counts them
	UnknownNode            // Subject is the node
	UnknownInstance        // Subject is a DNS-SD label that no instance of the service has
	UnknownDatacenter      // Subject is the datacenter
	UnknownAddress         // nothing healthy has the address of a reverse name; Tally counts the instances there
	NoPreparedQuery        // there is no prepared query of this name
	NoneWanted             // no instance matches the prepared query
	NoMesh                 // connect, virtual and ingress names: there is no mesh
	BadName                // the name matches no form
	NotDesignated          // an unknown name in resolver.arpa
	AliasLoop              // Subject is the name at which a CNAME chain loops
	NotInZone              // the name is outside our zones
	NotReady               // the catalog has not been loaded yet
	NoCopy                 // Subject is a datacenter that has not been loaded; empty if the list of datacenters may be incomplete
	TooStale               // the local copy of the catalog is too old
	Prohibited             // this client may not use the recursors
	NoPermission           // Subject names the token and the missing permission; the name may or may not exist
	UpstreamFailed         // no recursor answered; Subject is the error
	Overloaded             // too many queries wait for recursors
	Busy                   // too many queries wait for a processor
	ForwardLoop            // a recursor sent our own query back
	AnsweredLocally        // Subject says why an outside name is not forwarded; only explanations have it
	ClassRefused           // a class other than IN
	TypeRefused            // AXFR, IXFR and other meta types
	InternalError          // a bug in muster
	SigningBusy            // the CPU budget for signing is exhausted
	NotSigned              // no server that could sign the answer is reachable
	NotConfirmed           // the servers do not sign the answer, because theirs would differ
)

// Reason says why an answer is what it is. Extended errors, explanations and the query log all use it.
type Reason struct {
	Kind    Kind
	Subject string
	Tally   Tally
}

// Tally counts the instances that were considered, by the worst status of their checks.
type Tally struct {
	Passing, Warning, Critical, Maintenance int
	OnlyPassing                             bool // instances in warning were left out
	Removed                                 bool // some of Maintenance are deregistered, which the catalog lacks yet
}

func (t *Tally) add(i health.Instance) {
	t.Removed = t.Removed || i.Evidence == health.Removed
	switch i.Status {
	case catalog.Maintenance:
		t.Maintenance++
	case catalog.Critical:
		t.Critical++
	case catalog.Warning:
		t.Warning++
	default:
		t.Passing++
	}
}

// Total returns the number of instances considered.
func (t Tally) Total() int { return t.Passing + t.Warning + t.Critical + t.Maintenance }

// String returns a text like "3 instances: 2 critical, 1 in maintenance".
func (t Tally) String() string {
	var parts []string
	out := "in maintenance"
	if t.Removed {
		out = "deregistered or in maintenance"
	}
	for _, p := range []struct {
		n    int
		text string
	}{
		{t.Passing, "passing"}, {t.Warning, "in warning"}, {t.Critical, "critical"}, {t.Maintenance, out},
	} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", p.n, p.text))
		}
	}
	noun := "instances"
	if t.Total() == 1 {
		noun = "instance"
	}
	text := fmt.Sprintf("%d %s: %s", t.Total(), noun, strings.Join(parts, ", "))
	if t.OnlyPassing && t.Warning > 0 {
		text += "; only passing ones are answered"
	}
	return text
}

// String returns a one-line description. It is empty for OK.
func (r Reason) String() string { return string(r.Append(nil)) }

// Append appends the text of String to b.
func (r Reason) Append(b []byte) []byte {
	switch r.Kind {
	case UnknownService:
		return appendQuoted(append(b, "no service "...), r.Subject)
	case UnknownTag:
		b = appendQuoted(append(b, "no instance has the tag "...), r.Subject)
		if strings.IndexByte(r.Subject, '.') >= 0 {
			b = append(b, ", or all of its labels as tags"...)
		}
		return b
	case UnknownInstance:
		return append(appendQuoted(append(b, "no instance "...), r.Subject), " of the service"...)
	case UnknownNode:
		return appendQuoted(append(b, "no node "...), r.Subject)
	case UnknownDatacenter:
		return append(appendQuoted(append(b, "no datacenter "...), r.Subject), "; services are NAME.service, nodes NODE.node"...)
	case Unhealthy:
		return append(b, r.Tally.String()...)
	case UnknownAddress:
		if r.Tally.Total() > 0 {
			return append(append(b, "at this address "...), r.Tally.String()...)
		}
	case NoCopy:
		if r.Subject != "" {
			return appendQuoted(append(b, "no copy yet of the datacenter "...), r.Subject)
		}
	case AliasLoop:
		return appendQuoted(append(b, "aliases loop at "...), r.Subject)
	case UpstreamFailed, NoPermission, AnsweredLocally:
		return append(b, r.Subject...)
	}
	return append(b, reasons[r.Kind].text...)
}

// appendQuoted is strconv.AppendQuote with a fast path for plain ASCII.
func appendQuoted(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return strconv.AppendQuote(b, s)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

// reasons holds the fixed texts, and the codes of RFC 8914 where they are not Other (0).
var reasons = map[Kind]struct {
	text string
	code uint16
}{
	NoSuchType:       {text: "the name has no records of this type"},
	WrongFamily:      {text: "the name has only addresses of the other family"},
	EmptyNonTerminal: {text: "there are names below this one, but no records at it"},
	UnknownAddress:   {text: "no node and no service has this address"},
	NoPreparedQuery:  {text: "there is no such prepared query"},
	NoneWanted:       {text: "no instance has the tags and meta that the prepared query requires"},
	NoMesh:           {text: "there is no service mesh"},
	BadName:          {text: "the name has none of these forms: NAME.service, TAG.NAME.service, NODE.node, HEX.addr"},
	NotDesignated:    {text: "resolver.arpa has records only at _dns.resolver.arpa"},
	NotInZone:        {text: "not in a zone of this server", code: dns.ExtendedErrorCodeNotAuthoritative},
	NotReady:         {text: "the catalog is not loaded yet", code: dns.ExtendedErrorCodeNotReady},
	NoCopy:           {text: "no server has said yet which datacenters exist", code: dns.ExtendedErrorCodeNotReady},
	TooStale:         {text: "no contact with a server for longer than stale data may be used", code: dns.ExtendedErrorCodeNoReachableAuthority},
	Prohibited:       {text: "this client may not use the recursors", code: dns.ExtendedErrorCodeProhibited},
	NoPermission:     {code: dns.ExtendedErrorCodeProhibited},
	UpstreamFailed:   {code: dns.ExtendedErrorCodeNetworkError},
	Overloaded:       {text: "too many queries wait for recursors", code: dns.ExtendedErrorCodeNetworkError},
	Busy:             {text: "this agent is overloaded with queries that are not in its cache"},
	ForwardLoop:      {text: "a recursor sent this question back to the server that asked it"},
	ClassRefused:     {text: "only class IN is served", code: dns.ExtendedErrorCodeNotSupported},
	TypeRefused:      {text: "zone transfers and the like are not served", code: dns.ExtendedErrorCodeNotSupported},
	InternalError:    {text: "internal error"},
	SigningBusy:      {text: "too many signatures are requested", code: dns.ExtendedErrorCodeRRSIGsMissing},
	NotSigned:        {text: "no server in reach to sign the answer", code: dns.ExtendedErrorCodeRRSIGsMissing},
	NotConfirmed:     {text: "the servers do not have these records, so they do not sign them", code: dns.ExtendedErrorCodeRRSIGsMissing},
}

// Code returns the extended error code (RFC 8914). It has no meaning for OK.
func (r Reason) Code() uint16 { return reasons[r.Kind].code }

// StaleCode returns the extended error code that marks an answer as stale.
func StaleCode(rcode int) uint16 {
	if rcode == dns.RcodeNameError {
		return dns.ExtendedErrorCodeStaleNXDOMAINAnswer
	}
	return dns.ExtendedErrorCodeStaleAnswer
}

// ExtendedErrors returns an answer's extended errors (RFC 8914): staleness, the reason, why signatures are missing, and
// those of a recursor.
func (a *Answer) ExtendedErrors(withText bool) []dns.EDNS0 {
	var out []dns.EDNS0
	if a.Stale {
		e := &dns.EDNS0_EDE{InfoCode: StaleCode(a.Rcode)}
		if c := a.Copy; withText && c.Datacenter != "" {
			e.ExtraText = string(c.AppendAge(nil))
		}
		out = append(out, e)
	}
	for _, why := range []Reason{a.Reason, {Kind: a.Unsigned}} {
		if why.Kind == OK {
			continue
		}
		e := &dns.EDNS0_EDE{InfoCode: why.Code()}
		if withText {
			e.ExtraText = string(wire.Printable(why.Append(nil)))
		}
		out = append(out, e)
	}
	for code, text := range wire.Errors(a.Passed) {
		e := &dns.EDNS0_EDE{InfoCode: code}
		if withText {
			e.ExtraText = string(text)
		}
		out = append(out, e)
	}
	return out
}
