package dns

import (
	"fmt"
	"slices"

	"muster/catalog"
)

// trace records the steps of a lookup that is being explained. In all other lookups the trace and step pointers are
// nil, and their methods do nothing. So an explanation takes the same code path as the answer.
type trace struct{ steps []*Step }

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
	for _, part := range []struct{ text, format string }{
		{r.Query, " %q"}, {r.Service, service}, {r.Node, " %q"}, {r.Address, " %s"}, {r.Tag, " with tag %q"}, {r.Datacenter, " in datacenter %q"},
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
func (s *Step) considerEntry(e *catalog.Entry, status catalog.Status, name string) *Considered {
	if s == nil {
		return nil
	}
	c := Considered{Node: e.Node, Instance: e.Instance, Checks: e.Checks, Status: status, Verdict: byHealth(status)}
	return s.consider(c, instanceAddresses(e, name))
}

// considerInstance is considerEntry for an instance that was found by its address.
func (l *lookup) considerInstance(i *catalog.Instance, checks []*catalog.Check, status catalog.Status) *Considered {
	if l.step == nil {
		return nil
	}
	return l.step.considerEntry(&catalog.Entry{Node: l.snap.Node(i.Node), Instance: i, Checks: checks}, status, l.name)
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
