//go:build linux

package fleet

import (
	"fmt"
	"net"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// Answer is the outcome of a DNS query.
type Answer int

const (
	Found Answer = iota
	NoName
	Bad // any other rcode, or no record
)

// String describes the outcome.
func (a Answer) String() string { return [...]string{"with records", "NXDOMAIN", "with an error"}[a] }

// Query sends an A query over UDP and waits for the response.
func Query(addr, name string, timeout time.Duration) (Answer, error) {
	conn, err := net.Dial("udp", addr)
	if err != nil {
		return Bad, err
	}
	defer conn.Close()
	return QueryConn(conn, 1, name, timeout)
}

// QueryConn sends an A query over conn and waits for the response with the same ID.
func QueryConn(conn net.Conn, id uint16, name string, timeout time.Duration) (Answer, error) {
	qname, err := dnsmessage.NewName(name + ".")
	if err != nil {
		return Bad, err
	}
	m := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: id},
		Questions: []dnsmessage.Question{{Name: qname, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}},
	}
	query, err := m.Pack()
	if err != nil {
		return Bad, err
	}
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return Bad, err
	}
	if _, err := conn.Write(query); err != nil {
		return Bad, err
	}
	buf := make([]byte, 1500)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return Bad, err
		}
		if err := m.Unpack(buf[:n]); err != nil {
			return Bad, err
		}
		if m.ID != id {
			continue // a late response to a query that has timed out
		}
		switch {
		case m.RCode == dnsmessage.RCodeSuccess && len(m.Answers) > 0:
			return Found, nil
		case m.RCode == dnsmessage.RCodeNameError:
			return NoName, nil
		}
		return Bad, fmt.Errorf("%s with %d records", m.RCode, len(m.Answers))
	}
}
