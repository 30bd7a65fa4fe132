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
	// Place returns where the records of an owner are kept. It is not ok for one outside the zone.
	Place(owner string) (n dynamic.Name, ok bool)
	// Reserved returns why no update may add a record there, or "".
	Reserved(n dynamic.Name, rrtype uint16) string
	// Made returns the records that the zone has at an owner beside those of updates.
	Made(owner string) []dns.RR
}

// Refusal is why an update is not made, for the client.
type Refusal struct {
	Rcode int
	Text  string
}

func (r *Refusal) Error() string { return fmt.Sprintf("%s: %s", dns.RcodeToString[r.Rcode], r.Text) }

func refuse(rcode int, format string, args ...any) *Refusal {
	return &Refusal{rcode, fmt.Sprintf(format, args...)}
}

// update is one on its way.
type update struct {
	Zone
	rows *state.Snapshot
	key  *dynamic.Key
	now  time.Time

	before map[dynamic.Name][]*dynamic.Record // as stored, of all names that were looked at
	after  map[dynamic.Name][]*dynamic.Record
	names  []dynamic.Name // in the order in which they were looked at
	made   map[dynamic.Name][]dns.RR
}

// Evaluate returns the change that an update makes with a key, nil if it makes none. The message has its zone section, which is known to be
// that of z. Either the whole update is made or nothing.
func Evaluate(m *dns.Msg, z Zone, rows *state.Snapshot, key *dynamic.Key, now time.Time) (*command.ChangeRecords, *Refusal) {
	u := &update{Zone: z, rows: rows, key: key, now: now.UTC().Truncate(time.Second),
		before: map[dynamic.Name][]*dynamic.Record{}, after: map[dynamic.Name][]*dynamic.Record{}, made: map[dynamic.Name][]dns.RR{}}
	if r := u.prerequisites(m.Answer); r != nil {
		return nil, r
	}
	for _, rr := range m.Ns { // all of them before the first change (RFC 2136 section 3.4.1)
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

// records returns those that updates added at a name, as they are by now.
func (u *update) records(n dynamic.Name) []*dynamic.Record {
	list, known := u.after[n]
	if !known {
		list, _, _ = u.rows.WatchRecords(n)
		u.before[n], u.after[n] = list, list
		u.names = append(u.names, n)
	}
	return list
}

// madeAt returns what the zone has at a name beside the records of updates. It is made once, however many prerequisites ask for it.
func (u *update) madeAt(n dynamic.Name, owner string) []dns.RR {
	list, known := u.made[n]
	if !known {
		list = u.Made(owner)
		u.made[n] = list
	}
	return list
}

// check refuses what cannot be done, or not with this key.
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
	case meta(h.Rrtype) && (h.Rrtype != dns.TypeANY || h.Class != dns.ClassANY):
		return refuse(dns.RcodeFormatError, "%s: no record has type %s", h.Name, dns.Type(h.Rrtype))
	case !u.key.MayWrite(n):
		return refuse(dns.RcodeRefused, "key %s may not write %s", u.key.Name, n)
	case adds && ours[h.Rrtype] != "":
		return refuse(dns.RcodeRefused, "%s records are %s", dns.Type(h.Rrtype), ours[h.Rrtype])
	}
	if adds {
		if why := u.Reserved(n, h.Rrtype); why != "" {
			return refuse(dns.RcodeRefused, "%s: %s", n, why)
		}
	}
	return nil
}

// ours are the types that updates cannot add, and why.
var ours = map[uint16]string{
	dns.TypeSOA: "made by the servers", dns.TypeNS: "made by the servers; parts of the zone cannot be delegated",
	dns.TypeDNAME: "not served", dns.TypeRRSIG: "made by the servers", dns.TypeNSEC: "made by the servers",
	dns.TypeNSEC3: "made by the servers", dns.TypeNSEC3PARAM: "made by the servers", dns.TypeDNSKEY: "made by the servers",
}

// meta reports whether a type is one of questions or messages, which no record in a zone has.
func meta(t uint16) bool {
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

// add adds a record, or writes it again. All records of a set have the TTL of the last one (RFC 2181 section 5.2).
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
			return nil // a CNAME stands alone; what comes second is ignored (RFC 2136 section 3.4.2.2)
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
