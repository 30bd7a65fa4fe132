//go:build linux

package main

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/dns/dnsmessage"

	"muster/contrib/bench/names"
)

// reply summarizes a DNS response.
type reply struct {
	rcode   string // as dnsperf spells it
	answers int
	size    int // bytes
}

// pack returns a query as dnsperf -e sends it.
func pack(id uint16, name, qtype string) ([]byte, error) {
	types := map[string]dnsmessage.Type{"A": dnsmessage.TypeA, "SRV": dnsmessage.TypeSRV, "SOA": dnsmessage.TypeSOA}
	t, known := types[qtype]
	if !known {
		return nil, fmt.Errorf("type %q is not supported", qtype)
	}
	qname, err := dnsmessage.NewName(strings.TrimSuffix(name, ".") + ".")
	if err != nil {
		return nil, err
	}
	var opt dnsmessage.ResourceHeader
	if err := opt.SetEDNS0(4096, dnsmessage.RCodeSuccess, false); err != nil {
		return nil, err
	}
	m := dnsmessage.Message{
		Header:      dnsmessage.Header{ID: id, RecursionDesired: true},
		Questions:   []dnsmessage.Question{{Name: qname, Type: t, Class: dnsmessage.ClassINET}},
		Additionals: []dnsmessage.Resource{{Header: opt, Body: &dnsmessage.OPTResource{}}},
	}
	return m.Pack()
}

// queryUDP sends one query and waits for the response.
func queryUDP(addr, name, qtype string) (reply, error) {
	query, err := pack(1, name, qtype)
	if err != nil {
		return reply{}, err
	}
	conn, err := net.Dial("udp", addr)
	if err != nil {
		return reply{}, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return reply{}, err
	}
	if _, err := conn.Write(query); err != nil {
		return reply{}, err
	}
	buf := make([]byte, 65535)
	n, err := conn.Read(buf)
	if err != nil {
		return reply{}, err
	}
	var m dnsmessage.Message
	if err := m.Unpack(buf[:n]); err != nil {
		return reply{}, fmt.Errorf("answer to %s %s: %w", name, qtype, err)
	}
	rcodes := map[dnsmessage.RCode]string{dnsmessage.RCodeSuccess: "NOERROR", dnsmessage.RCodeNameError: "NXDOMAIN"}
	rcode, known := rcodes[m.RCode]
	if !known {
		rcode = m.RCode.String()
	}
	return reply{rcode: rcode, answers: len(m.Answers), size: n}, nil
}

// askInTurn repeats a question on one TCP connection for a period. Each query waits for the reply before it.
func askInTurn(addr, question string, period time.Duration) (load, error) {
	conn, err := dns.Dial("tcp", addr)
	if err != nil {
		return load{}, err
	}
	defer conn.Close()

	name, qtype, _ := strings.Cut(question, " ")
	query := new(dns.Msg).SetQuestion(name+".", dns.StringToType[qtype])
	found := load{rcodes: map[string]int{}}
	for began := time.Now(); time.Since(began) < period; {
		reply, _, err := new(dns.Client).ExchangeWithConn(query, conn)
		if err != nil {
			return load{}, err
		}
		found.sent++
		found.completed++
		found.rcodes[dns.RcodeToString[reply.Rcode]]++
	}
	return found, nil
}

// fetchCookie returns a COOKIE option that a server accepts, in hexadecimal.
func fetchCookie(addr string) (string, error) {
	query := new(dns.Msg).SetQuestion(names.Domain+".", dns.TypeSOA).SetEdns0(4096, false)
	query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0102030405060708"}}
	reply, err := dns.Exchange(query, addr)
	if err != nil {
		return "", err
	}
	if opt := reply.IsEdns0(); opt != nil {
		for _, option := range opt.Option {
			if c, ok := option.(*dns.EDNS0_COOKIE); ok {
				return c.Cookie, nil
			}
		}
	}
	return "", errors.New("the reply has none")
}

// verify sends a workload's first and last query, so that a server with wrong answers is not measured.
func (w *workload) verify(s *server, lines []string) error {
	want := reply{rcode: "NOERROR", answers: w.records}
	if w.records == 0 {
		want.rcode = "NXDOMAIN"
	}
	if s.name == "echo" {
		want = reply{rcode: "NOERROR"}
	}
	for _, line := range []string{lines[0], lines[len(lines)-1]} {
		name, qtype, _ := strings.Cut(line, " ")
		got, err := queryUDP(s.addr(), name, qtype)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", s.name, line, err)
		}
		if got.size = 0; got != want {
			return fmt.Errorf("%s: %s: %s with %d records, want %s with %d", s.name, line, got.rcode, got.answers, want.rcode, want.answers)
		}
	}
	return nil
}
