package server_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// FuzzFraming sends arbitrary bytes over TCP in arbitrary pieces. Each query before the first invalid length must get
// exactly one complete reply, and then the connection must end.
func FuzzFraming(f *testing.F) {
	s, _ := dnstest.StartServer(f, dnstest.SourceOf(dnstest.Catalog(f, dnstest.World)), func(c *resolve.Config) { c.Addrs, c.Limits.ConnsPerHost = nil, 1000 })
	query := frame(f, 7, "web.service.consul.")
	for _, seed := range [][]byte{
		query, bytes.Repeat(query, 3), query[:5], {0}, {0, 0}, {0, 12}, {0xff, 0xff, 1}, append(bytes.Clone(query), 0, 3, 1, 2, 3),
		append([]byte{0, 12, 0, 1, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0}, query...), []byte("GET / HTTP/1.0\r\n\r\n"),
	} {
		f.Add(seed, byte(0))
		f.Add(seed, byte(2))
	}
	f.Fuzz(func(t *testing.T, sent []byte, cut byte) {
		conn := connect(t, s, dnstest.PublicClient)
		defer conn.Close()
		go func() {
			for piece := range slices.Chunk(sent, int(cut)+1) {
				if _, err := conn.Write(piece); err != nil {
					return // the server has closed the connection
				}
			}
			_ = conn.CloseWrite()
		}()
		var got []uint16
		for {
			id, err := nextID(conn)
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("%x: %v", sent, err)
			}
			got = append(got, id)
		}
		want := idsOf(sent)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("%x: replies to %x, want %x", sent, got, want)
		}
	})
}

// idsOf returns the sorted IDs of the messages that must be answered.
func idsOf(sent []byte) (ids []uint16) {
	for len(sent) >= 2 {
		n := int(binary.BigEndian.Uint16(sent))
		if n < 12 || n > 4096 || len(sent)-2 < n {
			break
		}
		if sent[4]&0x80 == 0 {
			ids = append(ids, binary.BigEndian.Uint16(sent[2:]))
		}
		sent = sent[2+n:]
	}
	slices.Sort(ids)
	return ids
}

// plainFrame returns a length-prefixed simple query.
func plainFrame(t testing.TB, id uint16, name string, qtype uint16) []byte {
	t.Helper()
	m := new(mdns.Msg)
	m.SetQuestion(name, qtype)
	m.Id = id
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(msg))), msg...)
}

// TestPipelinedSimpleQueries mixes simple and other queries, sent at once, in random pieces and one by one. Each must
// get its usual reply, and the simple ones must stay in order.
func TestPipelinedSimpleQueries(t *testing.T) {
	var sent []byte
	var plain []uint16
	questions := []struct {
		name  string
		qtype uint16
	}{{"web.service.consul.", mdns.TypeA}, {"WEB.service.consul.", mdns.TypeSRV}, {"nope.service.consul.", mdns.TypeA}, {"consul.", mdns.TypeSOA}}
	want := map[uint16]string{}
	for id := uint16(1); id <= 60; id++ {
		q := questions[int(id)%len(questions)]
		rcode := "NOERROR"
		if q.name == "nope.service.consul." {
			rcode = "NXDOMAIN"
		}
		want[id] = q.name + " " + rcode
		if id%7 == 0 {
			want[id] = "web.service.consul. NOERROR"
			sent = append(sent, frame(t, id, "web.service.consul.")...)
			continue
		}
		plain = append(plain, id)
		sent = append(sent, plainFrame(t, id, q.name, q.qtype)...)
	}
	for name, piece := range map[string]int{"in one piece": len(sent), "in pieces of 5": 5, "octet by octet": 1, "in pieces of 50": 50} {
		t.Run(name, func(t *testing.T) {
			s, _ := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
			conn := dial(t, s)
			go func() {
				for rest := sent; len(rest) > 0; {
					n := min(piece, len(rest))
					if _, err := conn.Write(rest[:n]); err != nil {
						return
					}
					rest = rest[n:]
				}
			}()
			var order []uint16
			for range want {
				m := nextReply(t, conn)
				if got := m.Question[0].Name + " " + mdns.RcodeToString[m.Rcode]; got != want[m.Id] {
					t.Errorf("reply %d is for %s, want %s", m.Id, got, want[m.Id])
				}
				if m.Id%7 != 0 {
					order = append(order, m.Id)
				}
			}
			for i, id := range plain {
				if order[i] != id {
					t.Fatalf("plain replies came in the order %v", order)
				}
			}
		})
	}
}

func nextReply(t *testing.T, conn net.Conn) *mdns.Msg {
	t.Helper()
	var size [2]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		t.Fatal(err)
	}
	msg := make([]byte, binary.BigEndian.Uint16(size[:]))
	if _, err := io.ReadFull(conn, msg); err != nil {
		t.Fatal(err)
	}
	m := new(mdns.Msg)
	if err := m.Unpack(msg); err != nil {
		t.Fatal(err)
	}
	return m
}

// TestUnreadCachedReplies checks that a client that never reads its cached replies is closed after the write timeout,
// and delays no other client.
func TestUnreadCachedReplies(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, s *server.Server, _ *slow) {
		nonReader, other := connect(t, s, dnstest.PublicClient), connect(t, s, "203.0.113.10")
		start := time.Now()
		var asking sync.WaitGroup
		asking.Go(func() {
			query := bytes.Repeat(plainFrame(t, 1, "web.service.consul.", mdns.TypeA), 10)
			for {
				if _, err := nonReader.Write(query); err != nil {
					return
				}
			}
		})
		synctest.Wait()
		if _, err := other.Write(plainFrame(t, 2, "web.service.consul.", mdns.TypeA)); err != nil {
			t.Fatal(err)
		}
		if id, err := nextID(other); id != 2 || err != nil || time.Since(start) != 0 {
			t.Errorf("another client: id %d, %v, after %s", id, err, time.Since(start))
		}
		asking.Wait()
		if took := time.Since(start); took != 5*time.Second {
			t.Errorf("cut off after %s", took)
		}
	})
}

// TestCacheOverTCPSeesChanges repeats a query on one connection while the catalog changes.
func TestCacheOverTCPSeesChanges(t *testing.T) {
	state := dnstest.Catalog(t, "node n1 10.0.0.1\nservice n1 only status=passing")
	check := state.Snapshot().ChecksOfService("only")[0]
	s, _ := dnstest.StartServer(t, dnstest.LiveSource{State: state}, nil)
	conn := dial(t, s)
	for i := range 20 {
		status := []catalog.Status{catalog.Critical, catalog.Passing}[i%2]
		if _, err := state.Apply(state.Applied()+1, &command.SetStatus{Node: "n1", CheckID: check.ID, Status: status}); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(plainFrame(t, uint16(i), "only.service.consul.", mdns.TypeA)); err != nil {
			t.Fatal(err)
		}
		want := map[catalog.Status]int{catalog.Critical: mdns.RcodeNameError, catalog.Passing: mdns.RcodeSuccess}[status]
		if m := nextReply(t, conn); m.Rcode != want {
			t.Fatalf("round %d, %s: %s", i, status, mdns.RcodeToString[m.Rcode])
		}
	}
}
