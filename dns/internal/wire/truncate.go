package wire

import (
	"encoding/binary"
	"sort"

	"github.com/miekg/dns"
)

// minRecordSize is the size of the smallest record: a compressed owner, the fixed fields and one byte.
const minRecordSize = 2 + 10 + 1

// Fit trims a message to limit bytes. It drops EDE texts first, then additional records, then the authority records of
// a positive answer, then answers, each from the end. OPT stays. It reports whether it dropped an answer or the SOA
// record of a negative answer.
func Fit(m *dns.Msg, limit int) (cut bool) {
	if maxAllowed := limit / minRecordSize; len(m.Answer) > maxAllowed {
		// Avoid measuring records that cannot fit; a service may have ten thousand instances.
		m.Answer, cut = m.Answer[:maxAllowed], true
	}
	if fits(m, limit) || stripText(m) && fits(m, limit) {
		return cut
	}
	o := m.IsEdns0()
	extra := m.Extra
	if o != nil {
		extra = extra[:len(extra)-1] // OPT comes last
	}
	shrink(len(extra), m, limit, func(n int) {
		m.Extra = extra[:n:n]
		if o != nil {
			m.Extra = append(m.Extra, o)
		}
	})
	if ns := m.Ns; len(m.Answer) > 0 {
		shrink(len(ns), m, limit, func(n int) { m.Ns = ns[:n] })
	}
	answer := m.Answer
	shrink(len(answer), m, limit, func(n int) { m.Answer = answer[:n] })
	if ns := m.Ns; len(answer) == 0 {
		shrink(len(ns), m, limit, func(n int) { m.Ns = ns[:n] })
		return cut || len(m.Ns) < len(ns)
	}
	return cut || len(m.Answer) < len(answer)
}

// fits reports whether a message has at most limit bytes. Most do even without compression, which is quick to measure.
func fits(m *dns.Msg, limit int) bool {
	plain := *m
	plain.Compress = false
	return plain.Len() <= limit || m.Len() <= limit
}

// shrink calls keep with the largest count up to n for which the message fits, or with 0.
func shrink(n int, m *dns.Msg, limit int, keep func(int)) {
	if m.Len() <= limit {
		return
	}
	// Find the first count that is too large.
	maxAllowed := sort.Search(n+1, func(k int) bool {
		keep(k)
		return m.Len() > limit
	}) - 1
	keep(max(maxAllowed, 0))
}

// Pack trims a message with [Fit] and packs it. cut reports whether an answer was dropped.
//
// Over UDP, a dropped answer sets TC if markTC is true. TC is always set if no answer is left, so that the reply cannot
// look like NODATA. A TC flag that is already set stays.
func Pack(m *dns.Msg, limit int, udp, markTC bool) (msg []byte, cut bool, err error) {
	before, cut := m.Truncated, Fit(m, limit)
	for {
		m.Truncated = before || udp && cut && (markTC || len(m.Answer) == 0)
		msg, err := m.Pack()
		if err != nil || len(msg) <= limit {
			return msg, cut, err
		}
		// In rare cases Pack is longer than Len.
		answers := len(m.Answer)
		if !dropLast(m) {
			return msg, cut, nil
		}
		cut = cut || len(m.Answer) < answers
	}
}

// dropLast removes one record other than OPT, and reports whether there was one.
func dropLast(m *dns.Msg) bool {
	if n := len(m.Extra); n > 1 && m.IsEdns0() != nil { // OPT comes last
		m.Extra = append(m.Extra[:n-2:n-2], m.Extra[n-1])
		return true
	}
	for _, section := range []*[]dns.RR{&m.Answer, &m.Ns} {
		if n := len(*section); n > 0 {
			*section = (*section)[:n-1]
			return true
		}
	}
	return false
}

// Truncate shortens a packed reply in place and returns its new size. It drops all additional records except OPT, and
// then other records from the end until the reply fits. It sets TC if it drops any of the latter.
func Truncate(msg []byte, limit int) int {
	head, ok := ReadHeader(msg)
	end, _, ok2 := SkipName(msg, HeaderSize)
	if !ok || !ok2 || head.Counts[0] != 1 {
		return len(msg)
	}
	end += 4
	var opt []byte
	ends := []int{end} // ends of the question and of each answer and authority record
	for section := 1; section < len(head.Counts); section++ {
		for range head.Counts[section] {
			r, next, ok := NextRecord(msg, end)
			if !ok {
				return len(msg)
			}
			if section < 3 {
				ends = append(ends, next)
			} else if r.Type == dns.TypeOPT {
				opt = msg[end:next]
			}
			end = next
		}
	}
	kept := len(ends) - 1
	for kept > 0 && ends[kept]+len(opt) > limit {
		kept--
	}
	answers := min(kept, int(head.Counts[1]))
	if kept < len(ends)-1 {
		msg[2] |= BitTC
	}
	binary.BigEndian.PutUint16(msg[6:], uint16(answers))
	binary.BigEndian.PutUint16(msg[8:], uint16(kept-answers))
	binary.BigEndian.PutUint16(msg[10:], uint16(min(len(opt), 1)))
	return ends[kept] + copy(msg[ends[kept]:], opt)
}

// FitSigned is [Fit] for a message with DNSSEC signatures. A partial RRset would not validate, so it drops only EDE
// texts and additional records. If that is not enough, it drops all records and reports true.
func FitSigned(m *dns.Msg, limit int) (cut bool) {
	if fits(m, limit) || stripText(m) && fits(m, limit) {
		return false
	}
	var opt []dns.RR
	extra := m.Extra
	if o := m.IsEdns0(); o != nil {
		opt, extra = []dns.RR{o}, extra[:len(extra)-1] // OPT comes last
	}
	shrink(len(extra), m, limit, func(n int) { m.Extra = append(extra[:n:n], opt...) })
	if m.Len() <= limit {
		return false
	}
	m.Answer, m.Ns, m.Extra = nil, nil, opt
	return true
}

// PackSigned is [Pack] for a message with DNSSEC signatures. Over UDP it always sets TC if the answer does not fit.
func PackSigned(m *dns.Msg, limit int, udp bool) (msg []byte, err error) {
	cut := FitSigned(m, limit)
	for {
		m.Truncated = m.Truncated || cut && udp
		msg, err = m.Pack()
		if err != nil || len(msg) <= limit || cut {
			return msg, err
		}
		cut = FitSigned(m, limit-(len(msg)-limit)) // in rare cases Pack is longer than Len
	}
}
