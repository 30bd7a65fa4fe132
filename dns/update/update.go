package update

import (
	"fmt"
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
	data, err := dataOf(rr)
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
