//go:build long

package dns_test

import (
	"encoding/hex"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

var unboundSeed = flag.Uint64("unbound-seed", 1, "selects the upstreams and questions of TestLongSameDataAsUnbound")

// faults are the ways in which a generated upstream misbehaves.
type faults struct{ slow, lossy, noEDNS, failsOnce, truncates bool }

// drawData returns the data of the record number i of a type, in hex.
func drawData(rng *rand.Rand, qtype uint16, i int) string {
	random := func(n int) string {
		b := make([]byte, n)
		for k := range b {
			b[k] = byte(rng.Uint32())
		}
		return hex.EncodeToString(b)
	}
	const host = "04686f7374047465737400" // host.test.
	switch qtype {
	case mdns.TypeA:
		return fmt.Sprintf("c000%s%02x", random(1), i)
	case mdns.TypeAAAA:
		return fmt.Sprintf("20010db8%s%02x", random(11), i)
	case mdns.TypeMX:
		return fmt.Sprintf("%04x%s", i, host)
	case mdns.TypeSRV:
		return fmt.Sprintf("%04x%s%s", i, random(4), host)
	case mdns.TypeNAPTR:
		return fmt.Sprintf("%04x00010175025c2203%s%s", i, random(3), host)
	case mdns.TypeTXT:
		return fmt.Sprintf("01%02x28%s", i, random(40))
	}
	odd := oddData[qtype]
	if len(odd) > 0 && i < len(odd) {
		return odd[i]
	}
	return fmt.Sprintf("%04x00%s", i+100, random(4*rng.IntN(6)))
}

// serveGenerated starts an upstream whose records follow from the question. A name "N-SEED" has N records of each type,
// "none-SEED" does not exist, and "to-NAME" is an alias.
func serveGenerated(t *testing.T, f faults) string {
	var mu sync.Mutex
	seen := map[mdns.Question]int{}
	return dnstest.Serve(t, func(network string, w mdns.ResponseWriter, query *mdns.Msg) {
		q, opt := query.Question[0], query.IsEdns0()
		m := new(mdns.Msg).SetReply(query)
		m.RecursionAvailable, m.Compress = true, true
		if f.noEDNS && opt != nil {
			_ = w.WriteMsg(m.SetRcode(query, mdns.RcodeFormatError))
			return
		}
		mu.Lock()
		seen[q]++
		turn := seen[q]
		mu.Unlock()
		if f.lossy {
			if turn--; turn == 0 {
				return
			}
		}
		if f.slow {
			time.Sleep(300 * time.Millisecond)
		}
		size := mdns.MinMsgSize
		if f.failsOnce && turn == 1 {
			m.Rcode = mdns.RcodeServerFailure
		} else {
			fillGenerated(m, q, opt != nil && opt.Do())
		}
		if opt != nil {
			m.SetEdns0(1232, opt.Do())
			size = int(opt.UDPSize())
		}
		if network == "udp" && (f.truncates || m.Len() > size) {
			m.Truncated, m.Answer, m.Ns = true, nil, nil
		}
		_ = w.WriteMsg(m) // the resolver may have stopped waiting
	})
}

func fillGenerated(m *mdns.Msg, q mdns.Question, signed bool) {
	head := func(name string, rrtype uint16) mdns.RR_Header {
		return mdns.RR_Header{Name: name, Rrtype: rrtype, Class: mdns.ClassINET, Ttl: 300}
	}
	name := strings.ToLower(q.Name)
	_, zone, _ := strings.Cut(name, ".")
	for strings.HasPrefix(name, "to-") {
		m.Answer, name = append(m.Answer, &mdns.CNAME{Hdr: head(name, mdns.TypeCNAME), Target: name[3:]}), name[3:]
	}
	var count, seed uint64
	if _, err := fmt.Sscanf(name, "%d-%d.", &count, &seed); err != nil {
		m.Rcode = mdns.RcodeNameError
	}
	rng := rand.New(rand.NewPCG(seed, uint64(q.Qtype)))
	for i := range int(count) {
		m.Answer = append(m.Answer, &mdns.RFC3597{Hdr: head(name, q.Qtype), Rdata: drawData(rng, q.Qtype, i)})
	}
	switch {
	case count == 0 && zone != "":
		m.Ns = []mdns.RR{&mdns.SOA{Hdr: head(zone, mdns.TypeSOA), Ns: "ns.test.", Mbox: "h.test.", Minttl: 300}}
	case count > 0 && signed:
		m.Answer = append(m.Answer, &mdns.RRSIG{Hdr: head(name, mdns.TypeRRSIG), TypeCovered: q.Qtype, Algorithm: 13, Labels: 3, OrigTtl: 300, SignerName: zone, Signature: "AAAA"})
	}
}

// lookUpData asks as a stub resolver does: over TCP after TC, and once more after SERVFAIL. It returns the rcode and the
// sorted answer records, without TTLs.
func lookUpData(server string, query *mdns.Msg, deadline time.Time) (data string, err error) {
	for range 2 {
		reply, err := rawExchange("udp", server, query, deadline)
		if err == nil && reply[2]&wire.BitTC != 0 {
			reply, err = rawExchange("tcp", server, query, deadline)
		}
		if err != nil {
			return "", err
		}
		if data = answerData(reply); data != "SERVFAIL" {
			break
		}
	}
	return data, nil
}

func rawExchange(network, server string, query *mdns.Msg, deadline time.Time) ([]byte, error) {
	c, err := net.Dial(network, server)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	conn := &mdns.Conn{Conn: c, UDPSize: mdns.MaxMsgSize}
	if err := c.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if err := conn.WriteMsg(query.Copy()); err != nil {
		return nil, err
	}
	return conn.ReadMsgHeader(nil)
}

func startUnbound(t *testing.T, zones map[string][]string) (addr string) {
	program := testenv.Program(t, "unbound")

	l, pc := dnstest.Listen(t)
	addr = l.Addr().String()
	at := strings.NewReplacer(":", "@").Replace
	conf := fmt.Sprintf("server:\n interface: %s\n username: \"\"\n chroot: \"\"\n pidfile: \"\"\n use-syslog: no\n module-config: iterator\n"+
		" do-not-query-localhost: no\n local-zone: test. nodefault\n local-zone: . refuse\n local-zone: gen.test. transparent\n"+
		" outgoing-num-tcp: 100\n incoming-num-tcp: 100\n", at(addr))
	for zone, servers := range zones {
		conf += fmt.Sprintf("forward-zone:\n name: %s\n forward-addr: %s\n", zone, at(servers[0]))
	}
	file := filepath.Join(t.TempDir(), "unbound.conf")
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _ = l.Close(), pc.Close()
	cmd := exec.CommandContext(t.Context(), program, "-d", "-c", file)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	for deadline := time.Now().Add(testwait.Timeout); ; time.Sleep(20 * time.Millisecond) {
		if _, err := rawExchange("udp", addr, new(mdns.Msg).SetQuestion("localhost.", mdns.TypeA), deadline); err == nil {
			return addr
		} else if time.Now().After(deadline) {
			t.Fatalf("unbound does not start: %v", err)
		}
	}
}

// TestLongSameDataAsUnbound sends generated questions through muster and through unbound, to upstreams with each
// combination of faults. Wherever unbound has an answer, muster has the same data, also from its cache.
func TestLongSameDataAsUnbound(t *testing.T) {
	const combinations, questions = 1 << 5, 12
	ours, theirs, of := map[string][]string{}, map[string][]string{}, map[string]faults{}
	for i := range combinations {
		zone := fmt.Sprintf("u%d.gen.test.", i)
		of[zone] = faults{i&1 != 0, i&2 != 0, i&4 != 0, i&8 != 0, i&16 != 0}
		ours[zone], theirs[zone] = []string{serveGenerated(t, of[zone])}, []string{serveGenerated(t, of[zone])}
	}
	unbound := startUnbound(t, theirs)
	s, _ := dnstest.StartServer(t, dnstest.SourceOf(state.New()), func(c *resolve.Config) { c.RecursorDomains, c.RecursorTimeout = ours, 10*time.Second })
	types := []uint16{mdns.TypeA, mdns.TypeAAAA, mdns.TypeMX, mdns.TypeSRV, mdns.TypeNAPTR, mdns.TypeTXT, mdns.TypeHTTPS, mdns.TypeURI, mdns.TypeCAA, 65280}
	var asking sync.WaitGroup
	var mu sync.Mutex
	compared, places := 0, make(chan struct{}, 128)
	rng := rand.New(rand.NewPCG(*unboundSeed, 0))
	for i := range combinations * questions {
		zone := fmt.Sprintf("u%d.gen.test.", i%combinations)
		name := strings.Repeat("to-", max(0, rng.IntN(6)-3)) + []string{"none", "0", "1", "2", "4", "4", "40", "120"}[rng.IntN(8)]
		query := new(mdns.Msg).SetQuestion(mixCase(fmt.Sprintf("%s-%d.%s", name, rng.Uint32(), zone), rng.Uint64()), types[rng.IntN(len(types))])
		if edns := rng.IntN(3); edns > 0 {
			query.SetEdns0(1232, edns == 2)
		}
		places <- struct{}{}
		asking.Go(func() {
			defer func() { <-places }()
			want, err := lookUpData(unbound, query, time.Now().Add(5*time.Second)) // with several faults, it may back off for minutes
			if err != nil || want == "SERVFAIL" {
				return
			}
			for _, turn := range []string{"first", "cached"} {
				if got, err := lookUpData(s.Addrs()[0].String(), query, time.Now().Add(testwait.Timeout)); err != nil || got != want {
					t.Errorf("%v, %s, upstream %+v: %v\n%.600s\nunbound has\n%.600s", query.Question, turn, of[zone], err, got, want)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			compared++
		})
	}
	asking.Wait()
	if t.Logf("unbound answered %d of %d questions", compared, combinations*questions); compared < combinations*questions/4 {
		t.Error("that is too few for a comparison")
	}
}
