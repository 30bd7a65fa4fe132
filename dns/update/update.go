package update

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

// Zone is the zone that an update is for.
type Zone interface {
	// Place returns the key under which an owner's records are stored. ok is false for an owner outside the zone.
	Place(owner string) (n dynamic.Name, ok bool)
	// Reserved returns why updates may not add a record of this name and type, or "".
	Reserved(n dynamic.Name, rrtype uint16) string
	// Generated returns the records at an owner that do not come from updates.
	Generated(owner string) []dns.RR
}

// Refusal tells the client why an update was not applied.
type Refusal struct {
	Rcode int
	Text  string
}

func (r *Refusal) Error() string { return fmt.Sprintf("%s: %s", dns.RcodeToString[r.Rcode], r.Text) }

func refuse(rcode int, format string, args ...any) *Refusal {
	return &Refusal{rcode, fmt.Sprintf(format, args...)}
}

// update is the state of one evaluation.
type update struct {
	Zone
	rows *state.Snapshot
	key  *dynamic.Key
	now  time.Time

	before    map[dynamic.Name][]*dynamic.Record // stored records of every name that was read
	after     map[dynamic.Name][]*dynamic.Record
	names     []dynamic.Name // in the order of first use
	generated map[dynamic.Name][]dns.RR
}

// Evaluate returns the command for an update that was signed with key, or nil if it changes nothing. The caller has
// checked that the zone section names z. The update is atomic.
func Evaluate(m *dns.Msg, z Zone, rows *state.Snapshot, key *dynamic.Key, now time.Time) (*command.ChangeRecords, *Refusal) {
	u := &update{Zone: z, rows: rows, key: key, now: now.UTC().Truncate(time.Second),
		before: map[dynamic.Name][]*dynamic.Record{}, after: map[dynamic.Name][]*dynamic.Record{}, generated: map[dynamic.Name][]dns.RR{}}
	if r := u.prerequisites(m.Answer); r != nil {
		return nil, r
	}
	for _, rr := range m.Ns { // check all before the first change (RFC 2136 section 3.4.1)
		if r := u.check(rr); r != nil {
			return nil, r
		}
	}
	for _, rr := range m.Ns {
		if r := u.apply(rr); r != nil {
			return nil, r
		}
	}
	return u.change()
}

// records returns the dynamic records at a name, including this update's changes so far.
func (u *update) records(n dynamic.Name) []*dynamic.Record {
	list, known := u.after[n]
	if !known {
		list, _, _ = u.rows.WatchRecords(n)
		u.before[n], u.after[n] = list, list
		u.names = append(u.names, n)
	}
	return list
}

// generatedAt caches Zone.Generated, which many prerequisites may need.
func (u *update) generatedAt(n dynamic.Name, owner string) []dns.RR {
	list, known := u.generated[n]
	if !known {
		list = u.Generated(owner)
		u.generated[n] = list
	}
	return list
}

// check refuses a change that is invalid or that the key does not allow.
func (u *update) check(rr dns.RR) *Refusal {
	h := rr.Header()
	n, ok := u.Place(h.Name)
	if !ok {
		return refuse(dns.RcodeNotZone, "%s is outside the zone", h.Name)
	}
	adds := h.Class == dns.ClassINET
	switch {
	case !adds && h.Class != dns.ClassANY && h.Class != dns.ClassNONE:
		return refuse(dns.RcodeFormatError, "%s: class %s", h.Name, dns.Class(h.Class))
	case !adds && h.Ttl != 0, h.Class == dns.ClassANY && h.Rdlength != 0, h.Class != dns.ClassANY && h.Rdlength == 0:
		return refuse(dns.RcodeFormatError, "%s: a TTL or data where there may be none, or none where there must be", h.Name)
	case isMetaType(h.Rrtype) && (h.Rrtype != dns.TypeANY || h.Class != dns.ClassANY):
		return refuse(dns.RcodeFormatError, "%s: no record has type %s", h.Name, dns.Type(h.Rrtype))
	case !u.key.MayWrite(n):
		return refuse(dns.RcodeRefused, "key %s may not write %s", u.key.Name, n)
	case adds && reservedTypes[h.Rrtype] != "":
		return refuse(dns.RcodeRefused, "%s records are %s", dns.Type(h.Rrtype), reservedTypes[h.Rrtype])
	}
	if adds {
		if why := u.Reserved(n, h.Rrtype); why != "" {
			return refuse(dns.RcodeRefused, "%s: %s", n, why)
		}
	}
	return nil
}

// reservedTypes are the types that updates cannot add, with the reason.
var reservedTypes = map[uint16]string{
	dns.TypeSOA: "made by the servers", dns.TypeNS: "made by the servers; parts of the zone cannot be delegated",
	dns.TypeDNAME: "not served", dns.TypeRRSIG: "made by the servers", dns.TypeNSEC: "made by the servers",
	dns.TypeNSEC3: "made by the servers", dns.TypeNSEC3PARAM: "made by the servers", dns.TypeDNSKEY: "made by the servers",
}

// isMetaType reports whether a type is valid only in questions or messages, and never in a zone.
func isMetaType(t uint16) bool {
	return t == dns.TypeNone || t == dns.TypeOPT || t >= 128 && t <= 255
}

// apply makes one change (RFC 2136 section 3.4.2).
func (u *update) apply(rr dns.RR) *Refusal {
	h := rr.Header()
	n, _ := u.Place(h.Name)
	if h.Class == dns.ClassINET {
		return u.add(n, rr)
	}
	var kept []*dynamic.Record
	for _, r := range u.records(n) {
		gone := h.Rrtype == dns.TypeANY || r.Type == h.Rrtype
		if h.Class == dns.ClassNONE {
			gone = gone && same(r, rr)
		}
		if !gone {
			kept = append(kept, r)
		}
	}
	u.after[n] = kept
	return nil
}

// add adds or refreshes a record. The whole RRset gets its TTL (RFC 2181 section 5.2).
func (u *update) add(n dynamic.Name, rr dns.RR) *Refusal {
	h := rr.Header()
	err := CheckData(rr)
	var data []byte
	if err == nil {
		data, err = dataOf(rr)
	}
	if err != nil {
		return refuse(dns.RcodeFormatError, "%s: %v", h.Name, err)
	}
	next := &dynamic.Record{
		ID: dynamic.ID{Owner: n, Type: h.Rrtype, Data: data}, TTL: h.Ttl, Key: u.key.Name, Written: u.now, Lifetime: u.key.Lifetime,
	}
	if next.TTL > 1<<31-1 {
		next.TTL = 0 // RFC 2181 section 8
	}
	if err := next.Check(); err != nil {
		return refuse(dns.RcodeRefused, "%v", err)
	}
	kept := make([]*dynamic.Record, 0, 1+len(u.records(n)))
	for _, r := range u.records(n) {
		alias := r.Type == dns.TypeCNAME
		switch {
		case alias != (h.Rrtype == dns.TypeCNAME):
			return nil // a CNAME must stand alone, so the later record is ignored (RFC 2136 section 3.4.2.2)
		case alias, r.Type == h.Rrtype && same(r, rr):
			continue
		case r.Type == h.Rrtype && r.TTL != next.TTL:
			changed := *r
			changed.TTL = next.TTL
			r = &changed
		}
		kept = append(kept, r)
	}
	if len(kept) >= dynamic.MaxRecordsAt {
		return refuse(dns.RcodeRefused, "%s has %d records, which is the limit", n, len(kept))
	}
	u.after[n] = append(kept, next)
	return nil
}

// set identifies an RRset.
type set struct {
	owner dynamic.Name
	rtype uint16
}

// prerequisites checks the prerequisite section (RFC 2136 section 3.2).
func (u *update) prerequisites(list []dns.RR) *Refusal {
	wanted := map[set][]dns.RR{} // RRsets that must have exactly these records
	for _, rr := range list {
		h := rr.Header()
		n, ok := u.Place(h.Name)
		switch {
		case h.Ttl != 0:
			return refuse(dns.RcodeFormatError, "%s: a prerequisite has no TTL", h.Name)
		case !ok:
			return refuse(dns.RcodeNotZone, "%s is outside the zone", h.Name)
		case h.Class == dns.ClassINET && h.Rdlength > 0 && !isMetaType(h.Rrtype):
			wanted[set{n, h.Rrtype}] = append(wanted[set{n, h.Rrtype}], rr)
			continue
		case h.Class != dns.ClassANY && h.Class != dns.ClassNONE || h.Rdlength != 0 || isMetaType(h.Rrtype) && h.Rrtype != dns.TypeANY:
			return refuse(dns.RcodeFormatError, "%s: no form of prerequisite", h.Name)
		}
		there := u.has(h.Name, n, h.Rrtype)
		switch {
		case h.Class == dns.ClassANY && !there && h.Rrtype == dns.TypeANY:
			return refuse(dns.RcodeNameError, "%s does not exist", h.Name)
		case h.Class == dns.ClassANY && !there:
			return refuse(dns.RcodeNXRrset, "%s has no %s records", h.Name, dns.Type(h.Rrtype))
		case h.Class == dns.ClassNONE && there && h.Rrtype == dns.TypeANY:
			return refuse(dns.RcodeYXDomain, "%s exists", h.Name)
		case h.Class == dns.ClassNONE && there:
			return refuse(dns.RcodeYXRrset, "%s has %s records", h.Name, dns.Type(h.Rrtype))
		}
	}
	for s, records := range wanted {
		if !u.equals(s, records) {
			return refuse(dns.RcodeNXRrset, "%s has other %s records", s.owner, dns.Type(s.rtype))
		}
	}
	return nil
}

// has reports whether a name has records of a type, or of any type for ANY.
func (u *update) has(owner string, n dynamic.Name, rtype uint16) bool {
	return slices.ContainsFunc(u.records(n), func(r *dynamic.Record) bool { return rtype == dns.TypeANY || r.Type == rtype }) ||
		slices.ContainsFunc(u.generatedAt(n, owner), func(rr dns.RR) bool { return rtype == dns.TypeANY || rr.Header().Rrtype == rtype })
}

// equals reports whether an RRset has exactly the given records. TTLs are ignored.
func (u *update) equals(s set, records []dns.RR) bool {
	owner := records[0].Header().Name
	var there []dns.RR
	for _, r := range u.records(s.owner) {
		if rr, err := RR(r, owner); err == nil && r.Type == s.rtype {
			there = append(there, rr)
		}
	}
	for _, rr := range u.generatedAt(s.owner, owner) {
		if rr.Header().Rrtype == s.rtype {
			there = append(there, rr)
		}
	}
	within := func(some, all []dns.RR) bool {
		return !slices.ContainsFunc(some, func(rr dns.RR) bool {
			return !slices.ContainsFunc(all, func(o dns.RR) bool { return dns.IsDuplicate(rr, o) })
		})
	}
	return within(there, records) && within(records, there)
}

// change returns the command that turns the records before the update into those after it.
func (u *update) change() (*command.ChangeRecords, *Refusal) {
	c := &command.ChangeRecords{Basis: u.rows.RecordsIndex(), Key: u.key.Name, KeyIndex: u.key.ModifyIndex}
	for _, n := range u.names {
		was := map[string]*dynamic.Record{}
		for _, r := range u.before[n] {
			was[idOf(r)] = r
		}
		for _, r := range u.after[n] {
			old := was[idOf(r)]
			delete(was, idOf(r))
			if old == nil || old.TTL != r.TTL || old.Key != r.Key || old.Lifetime != r.Lifetime || r.Lifetime > 0 && !old.Written.Equal(r.Written) {
				c.Put = append(c.Put, *r)
			}
		}
		for _, r := range u.before[n] { // not the map, whose order is random
			if was[idOf(r)] != nil {
				c.Remove = append(c.Remove, r.ID)
			}
		}
	}
	switch changes := len(c.Put) + len(c.Remove); {
	case changes == 0:
		return nil, nil
	case changes > dynamic.MaxChanges:
		return nil, refuse(dns.RcodeRefused, "the update changes %d records, the limit is %d", changes, dynamic.MaxChanges)
	}
	return c, nil
}

func idOf(r *dynamic.Record) string {
	return string([]byte{byte(r.Type >> 8), byte(r.Type)}) + string(r.Data)
}

// dataOf returns a record's data in wire format, without compression.
func dataOf(rr dns.RR) ([]byte, error) {
	wire := make([]byte, dns.Len(rr)+dns.MinMsgSize)
	end, err := dns.PackRR(rr, wire, 0, nil, false)
	if err != nil {
		return nil, err
	}
	_, at, err := dns.UnpackDomainName(wire, 0)
	if err != nil {
		return nil, err
	}
	if at += 10; at >= end { // type, class, TTL, length
		return nil, errors.New("a record without data")
	}
	return wire[at:end:end], nil
}

// RR converts a stored record to a miekg/dns record with the given owner. It fails for malformed data.
func RR(r *dynamic.Record, owner string) (dns.RR, error) {
	rr, _, err := dns.UnpackRRWithHeader(dns.RR_Header{Name: owner, Rrtype: r.Type, Class: dns.ClassINET, Ttl: r.TTL, Rdlength: uint16(len(r.Data))}, r.Data, 0)
	if err != nil {
		return nil, err
	}
	return rr, CheckData(rr)
}

// Text returns a record's type and data in zone file format.
func Text(r *dynamic.Record) (rtype, data string) {
	rtype = dns.Type(r.Type).String()
	if rr, err := RR(r, "."); err == nil {
		if fields := strings.SplitN(rr.String(), "\t", 5); len(fields) == 5 { // name, TTL, class, type
			return rtype, strings.ReplaceAll(fields[4], "\t", " ")
		}
	}
	return rtype, fmt.Sprintf("\\# %d %x", len(r.Data), r.Data) // RFC 3597 section 5
}

// same reports whether a stored record has the same data as rr. Names are compared case-insensitively.
func same(r *dynamic.Record, rr dns.RR) bool {
	stored, err := RR(r, rr.Header().Name)
	if err != nil {
		return false
	}
	other := dns.Copy(rr)
	other.Header().Class = dns.ClassINET
	return dns.IsDuplicate(stored, other)
}
