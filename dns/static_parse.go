package dns

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// staticTypes are the types that static records may have.
var staticTypes = map[uint16]bool{
	dns.TypeA: true, dns.TypeAAAA: true, dns.TypeCNAME: true, dns.TypeTXT: true, dns.TypeMX: true,
	dns.TypeSRV: true, dns.TypeCAA: true, dns.TypeSSHFP: true, dns.TypeTLSA: true,
}

// staticRecord is a parsed entry of Config.Records.
type staticRecord struct {
	rr     dns.RR
	zone   *zone
	labels []string // of the owner, below the zone's origin
	index  int      // in Config.Records
}

// domains returns the zones that hold services and nodes.
func (c *Config) domains() []*zone {
	out := []*zone{newZone(originOf(c.Domain), false)}
	if c.AltDomain != "" {
		out = append(out, newZone(originOf(c.AltDomain), false))
	}
	return out
}

// statics parses Config.Records for the given zones. It skips invalid records and reports them.
func (c *Config) statics(zones []*zone) (out []staticRecord, p problems) {
	at := map[string][]staticRecord{} // by owner
	for i, text := range c.Records {
		field := fmt.Sprintf("dns_records[%d]", i)
		read, err := c.readStatic(text, zones)
		if err != nil {
			p.add(field, "%s: %v", quoted(text), err)
			continue
		}
		for _, r := range read {
			r.index = i
			owner := r.zone.origin + "\x00" + staticKey(r.labels)
			if other, why := conflict(at[owner], r.rr); why != "" {
				p.add(field, "%s: %s: %s", quoted(text), why, quoted(c.Records[other]))
				break
			}
			at[owner] = append(at[owner], r)
			out = append(out, r)
		}
	}
	return out, p
}

// readStatic parses one record. An absolute owner gives one record, and a relative owner one per zone.
func (c *Config) readStatic(text string, zones []*zone) ([]staticRecord, error) {
	owner, _, _ := strings.Cut(strings.ReplaceAll(text, "\t", " "), " ")
	switch {
	case owner == "":
		return nil, errors.New("begins with a space: the name comes first, @ is the domain itself")
	case strings.HasPrefix(owner, "$"):
		return nil, errors.New("directives are not supported: each text is one record")
	case dns.IsFqdn(owner):
		own := zoneAmong(zones, splitName(owner))
		if own == nil {
			return nil, fmt.Errorf("%q is not in a domain of this server; without its last dot it would be relative to %s", owner, zones[0].origin)
		}
		zones = []*zone{own}
	}
	var out []staticRecord
	for _, z := range zones {
		rr, err := parseStatic(text, z.origin, seconds(min(max(c.NodeTTL, 0), MaxTTL*time.Second)))
		if err != nil {
			return nil, err
		}
		name := splitName(rr.Header().Name)
		in := zoneAmong(zones, name) // not z if the other domain is below this one
		if in == nil {
			return nil, errors.New("holds no record") // the parser can return a record for a truncated line
		}
		r := staticRecord{rr: rr, zone: in, labels: texts(name[:len(name)-len(in.labels)])}
		if why := c.reserved(r.labels, rr.Header().Rrtype); why != "" {
			return nil, errors.New(why)
		}
		out = append(out, r)
	}
	return out, nil
}

// parseStatic parses zone file text (RFC 1035 section 5.1) with exactly one record of a supported type.
func parseStatic(text, origin string, ttl uint32) (dns.RR, error) {
	p := dns.NewZoneParser(strings.NewReader(text+"\n"), origin, "") // the parser is less strict without the final newline
	p.SetDefaultTTL(ttl)
	rr, ok := p.Next()
	if err := p.Err(); err != nil {
		return nil, errors.New(parseErrorText(err))
	}
	if !ok {
		return nil, errors.New("holds no record")
	}
	if _, more := p.Next(); more || p.Err() != nil {
		return nil, errors.New("holds more than one record: each text is one")
	}
	h := rr.Header()
	switch {
	case h.Class != dns.ClassINET:
		return nil, fmt.Errorf("class %s: only IN is served", dns.Class(h.Class))
	case !staticTypes[h.Rrtype]:
		return nil, fmt.Errorf("type %s: records may be A, AAAA, CNAME, TXT, MX, SRV, CAA, SSHFP or TLSA", dns.Type(h.Rrtype))
	case h.Ttl > MaxTTL:
		return nil, fmt.Errorf("TTL %d is over what a TTL holds (RFC 2181 section 8)", h.Ttl)
	}
	return rr, checkPackable(rr)
}

// checkPackable returns an error if a record cannot be sent. The parser accepts records without data, which are valid
// only in updates.
func checkPackable(rr dns.RR) error {
	msg := make([]byte, dns.Len(rr)+dns.MinMsgSize)
	end, err := dns.PackRR(rr, msg, 0, nil, false)
	if err != nil {
		return errors.New(parseErrorText(err))
	}
	back, _, err := dns.UnpackRR(msg[:end], 0)
	if err != nil || back.Header().Rdlength == 0 {
		return fmt.Errorf("has no data for type %s", dns.Type(rr.Header().Rrtype))
	}
	return nil
}

// parseErrorText returns a parser error without its prefix and line number.
func parseErrorText(err error) string {
	text := strings.TrimPrefix(err.Error(), "dns: ")
	if at := strings.LastIndex(text, " at line: 1:"); at >= 0 {
		text = text[:at]
	}
	return text
}

// conflict returns why a record cannot be added to those at its name, and the index of the conflicting record.
func conflict(there []staticRecord, rr dns.RR) (index int, why string) {
	for _, o := range there {
		a, b := o.rr.Header(), rr.Header()
		switch {
		case dns.IsDuplicate(o.rr, rr):
			return o.index, "is the same as another record"
		case a.Rrtype == dns.TypeCNAME || b.Rrtype == dns.TypeCNAME:
			return o.index, "there can be no other record beside a CNAME"
		case a.Rrtype == b.Rrtype && a.Ttl != b.Ttl:
			return o.index, "records with the same name and type must have the same TTL (RFC 2181 section 5.2)"
		}
	}
	return 0, ""
}

func texts(labels []label) []string {
	out := make([]string, len(labels))
	for i, l := range labels {
		out[i] = l.text
	}
	return out
}

// quoted quotes and shortens a record's text for an error message.
func quoted(text string) string {
	const most = 80
	if len(text) > most {
		text = text[:most] + "..."
	}
	return fmt.Sprintf("%q", text)
}
