package resolve

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/health"
	"muster/dns/internal/wire"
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
	// Message describes the packed reply. Only the handler sets it.
	Message Message
	// Err is a TooLarge error if the steps cannot list all checks of the nodes. The answer is right all the same.
	Err error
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
	t := &trace{repeats: catalog.NewRepeats(maxExplainedRepeats)}
	e := Explanation{Question: q, Answer: r.resolve(q, v, rng, t, nil), Steps: t.steps, Age: v.Age, Ready: v.Ready}
	e.Err = t.err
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
	if name == "" || !validName(dns.Fqdn(name)) {
		return "", false
	}
	msg := make([]byte, wire.MaxName)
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
func (a *Answer) RcodeName() string { return wire.RcodeName(a.Rcode) }

// ZoneText returns records in zone file format, with one space between fields.
func ZoneText(records []dns.RR) []string {
	out := make([]string, len(records))
	for i, rr := range records {
		out[i] = strings.ReplaceAll(rr.String(), "\t", " ") // tabs inside strings are escaped
	}
	return out
}

// trace records the steps of a lookup that is being explained. In all other lookups the trace and step pointers are
// nil, and their methods do nothing. So an explanation takes the same code path as the answer.
type trace struct {
	steps   []*Step
	repeats *catalog.Repeats
	err     error // see [Explanation.Err]
}

// begin adds the step for a name that is about to be looked up.
func (t *trace) begin(z *zone, name string) *Step {
	if t == nil {
		return nil
	}
	s := &Step{Name: name, Zone: z.origin}
	t.steps = append(t.steps, s)
	return s
}

// Step is the lookup of one name: the query name or a CNAME target.
type Step struct {
	Name string // in the letter case that was looked up
	Zone string // origin of the zone that owns it
	Reading
	// Considered are the instances and nodes that were examined, in catalog order.
	Considered []*Considered
	// TTLs are the TTLs of the records found, or the negative TTL if there are none.
	TTLs []TTL
	// Cut is set if a limit left records out.
	Cut Cut
	// Brake is the service's brake, even if it was lifted, or nil.
	Brake *catalog.Brake
	// Withheld is the missing permission if ACLs hid some instances, or nil.
	Withheld *Reason
	// Preference describes the effect of distance.
	Preference Preference
	// Written holds the dynamic records at the name.
	Written DynamicRecords
	// Standings are the other datacenters, if the answer depends on them all.
	Standings []Standing
}

// Cut says that a limit let only Kept out of Of records into the answer.
type Cut struct{ Kept, Of int }

// Reading is how a name was parsed. Fields that do not apply are empty.
type Reading struct {
	Form       string // such as "service", "node", "no form"
	Service    string
	Tag        string
	Node       string
	Query      string // name of a prepared query, or its id if it has none
	Address    string
	Datacenter string // as written in the name
}

// String returns a text like `service "web" with tag "v1"`.
func (r Reading) String() string {
	s, service := r.Form, " %q"
	if r.Query != "" {
		service = " for service %q"
	}
	where := " in datacenter %q"
	if strings.Contains(r.Datacenter, ".") {
		where = " in the datacenters %q"
	}
	for _, part := range []struct{ text, format string }{
		{r.Query, " %q"}, {r.Service, service}, {r.Node, " %q"}, {r.Address, " %s"}, {r.Tag, " with tag %q"}, {r.Datacenter, where},
	} {
		if part.text != "" {
			s += fmt.Sprintf(part.format, part.text)
		}
	}
	return s
}

// TTL is a time to live in seconds. From names the configuration key or other source that set it.
type TTL struct {
	Seconds uint32
	From    string
}

// formNames describes each form for people.
var formNames = map[form]string{
	formNone: "not a known form of name", formApex: "the zone itself", formNameServer: "the zone's servers",
	formNonTerminal: "a name with only other names below it", formService: "service", formNode: "node",
	formAddr: "address", formInstance: "instance of service", formBrowse: "browsing", formPrepared: "prepared query", formMesh: "service mesh",
}

// read records how a name was parsed.
func (s *Step) read(r request) {
	if s == nil {
		return
	}
	s.Reading = Reading{Form: formNames[r.form], Service: r.service, Tag: r.tag, Node: r.node, Query: r.query, Datacenter: r.dc}
	if r.addr.IsValid() {
		s.Address = r.addr.String()
	}
}

// query records the service of a prepared query, after template expansion.
func (s *Step) query(q *catalog.PreparedQuery) {
	if s != nil {
		s.Service = q.Service.Service
	}
}

// readAs is read for names that have none of the domain's forms.
func (s *Step) readAs(r Reading) {
	if s != nil {
		s.Reading = r
	}
}

func (s *Step) ttl(seconds uint32, from string) {
	if t := (TTL{seconds, from}); s != nil && !slices.Contains(s.TTLs, t) {
		s.TTLs = append(s.TTLs, t)
	}
}

// limit records that a limit left records out.
func (s *Step) limit(kept, of int) {
	if s != nil && kept < of {
		s.Cut = Cut{s.Cut.Kept + kept, s.Cut.Of + of}
	}
}

func (s *Step) standings(others []Standing) {
	if s != nil {
		s.Standings = others
	}
}

func (s *Step) brake(b *catalog.Brake) {
	if s != nil {
		s.Brake = b
	}
}

// clearRecords discards what was recorded about records, because the answer turned out to be negative.
func (s *Step) clearRecords() {
	if s == nil {
		return
	}
	s.TTLs, s.Cut, s.Preference = nil, Cut{}, Preference{}
	for _, c := range s.Considered {
		if c.Verdict == Answered {
			c.Verdict = Unused
		}
	}
}

// consider records an instance, or a node if there is no instance. The default verdict is Unused.
func (s *Step) consider(c Considered, at addresses) *Considered {
	if s == nil {
		return nil
	}
	c.Verdict = cmp.Or(c.Verdict, Unused)
	for _, ip := range at.all() {
		c.Addresses = append(c.Addresses, ip.String())
	}
	if at.host != "" {
		c.Addresses = append(c.Addresses, at.host)
	}
	if i := c.Instance; i != nil && i.Address != "" && at.none() {
		c.Addresses = append(c.Addresses, i.Address) // show the unusable address
	}
	s.Considered = append(s.Considered, &c)
	return &c
}

// considerEntry records an instance with the verdict that its health gives.
func (s *Step) considerEntry(e *catalog.Entry, is health.Instance, v health.Verdict, name string) *Considered {
	if s == nil {
		return nil
	}
	c := Considered{Node: e.Node, Instance: e.Instance, Checks: e.Checks, Status: is.Status, Health: v, Late: is.Late()}
	if !v.In() {
		c.Verdict = Verdict(v)
	}
	return s.consider(c, instanceAddresses(e, name))
}

// maxExplainedRepeats is how many bytes an explanation may repeat of nodes. It is less than other answers may, because
// each instance gets its own description of its node's checks.
const maxExplainedRepeats = 64 << 20

// forExplanation adds the checks that decide nothing to the entries, if the lookup is being explained.
func (l *lookup) forExplanation(entries []catalog.Entry) []catalog.Entry {
	if l.step == nil || l.trace.err != nil {
		return entries
	}

	all, err := l.snap.snap.WithAllChecks(entries, l.trace.repeats)
	if err != nil {
		l.trace.err = err
		return entries
	}
	return all
}

// considerNode records a node, which is answered whatever its health.
func (l *lookup) considerNode(n *catalog.Node, ttl uint32) *Considered {
	if l.step == nil {
		return nil
	}
	l.step.ttl(ttl, nodeTTLKey)
	checks := l.snap.ChecksOfInstance(n.Name, "")
	return l.step.consider(Considered{Node: n, Checks: checks, Status: catalog.Worst(checks)}, nodeAddresses(n))
}

// untraced returns a copy of the lookup that adds nothing to the trace. It is for glue and other side lookups.
func (l *lookup) untraced() *lookup {
	c := *l
	c.trace, c.step = nil, nil
	return &c
}

// ExpandName turns what a person has typed into a name. A name without a dot is short for a service in the domain. With
// the type PTR, an IP address is short for its reverse name.
func ExpandName(typed, qtype, domain string) string {
	if reverse, err := dns.ReverseAddr(typed); err == nil && strings.EqualFold(qtype, "PTR") {
		return reverse
	}
	if !strings.Contains(typed, ".") {
		return typed + ".service." + domain
	}
	return typed
}
