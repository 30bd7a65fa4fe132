package dns

import "github.com/miekg/dns"

// FitSigned is [Fit] for a message with DNSSEC signatures. A partial RRset would not validate, so it drops only EDE
// texts and additional records. If that is not enough, it drops all records and reports true.
func FitSigned(m *dns.Msg, limit int) (cut bool) {
	if m.Len() <= limit || stripText(m) && m.Len() <= limit {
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
