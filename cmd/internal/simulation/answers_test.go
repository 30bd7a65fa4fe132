package simulation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
)

// pollInterval is the mean time between two queries to each agent.
const pollInterval = 200 * time.Millisecond

// observe lets time pass, and checks the answers of all agents meanwhile.
func (c *cluster) observe(d time.Duration) {
	for until := time.Now().Add(d); time.Now().Before(until); {
		before := time.Now()
		time.Sleep(min(time.Until(until), time.Duration(c.rng.Int64N(int64(2*pollInterval)))))
		c.world.Advance()
		c.requireRunning()
		observers := c.observers()
		for _, h := range observers {
			c.checkAnswer(h, c.someQuestion(), way{transport: "udp"})
		}
		if len(observers) > 0 {
			c.spotCheck(observers[c.rng.IntN(len(observers))])
		}
		if !before.Truncate(flushInterval).Equal(time.Now().Truncate(flushInterval)) {
			for _, h := range c.hosts {
				h.flush()
			}
		}
	}
}

// spotCheck sometimes makes one of the more expensive checks.
func (c *cluster) spotCheck(h *host) {
	switch roll := c.rng.IntN(40); {
	case roll < 3:
		c.compareWays(h, c.someQuestion())
	case roll < 6:
		c.checkRecords(h)
	case roll == 6:
		c.checkRecursion(h)
	case !c.world.Calm() || !c.world.Current(h.Name):
	case roll == 7 && h.Server && c.Transfers:
		c.checkTransfer(h)
	case roll < 11 && c.homeAgent(h.Name) != nil:
		c.checkLocks(h)
	case roll >= 11 && roll < 15 && h.Datacenter == model.Home:
		c.rememberMoment()
	}
}

func (c *cluster) requireRunning() {
	for _, h := range c.hosts {
		if h.agent == nil {
			continue
		}
		select {
		case <-h.agent.Done():
			broken("an agent does not stop by itself", "%s: %v", h.Name, h.agent.Close())
		default:
		}
	}
}

// observers returns the agents that answer DNS. An open client gets no catalog without a certificate.
func (c *cluster) observers() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return !h.answers() || h.open() && !c.TLS })
}

func (c *cluster) someQuestion() model.Question {
	q := model.Question{Datacenter: model.Home, Service: services[c.rng.IntN(len(services))], Type: []string{"A", "AAAA", "SRV", "SRV", "SRV"}[c.rng.IntN(5)]}
	if c.Remote && c.rng.IntN(4) == 0 {
		q.Datacenter = "dc2"
	}
	switch c.rng.IntN(10) {
	case 0:
		q.Tag = "v1"
	case 1:
		q.Admin = true
	case 2:
		q.Service = "anchor"
	}
	return q
}

// way is one way to ask a question.
type way struct {
	transport  string // udp, tcp, tls or why
	do, cookie bool
}

// exchange sends a message to the agent of a host.
func (c *cluster) exchange(h *host, transport string, m *mdns.Msg) (*mdns.Msg, error) {
	network, address := transport, "127.0.0.1:8600"
	if transport == "tls" {
		network, address = "tcp", "127.0.0.1:853"
	}
	conn, err := h.dial(context.Background(), network, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if transport == "tls" {
		ca, err := os.ReadFile(c.caFile())
		must(err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(ca)
		conn = tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "localhost"})
	}
	client := mdns.Client{Timeout: 15 * time.Second, TsigSecret: map[string]string{"updates.": updateKey}}
	r, _, err := client.ExchangeWithConn(m, &mdns.Conn{Conn: conn})
	if err == nil && r.Truncated && transport == "udp" {
		return c.exchange(h, "tcp", m)
	}
	return r, err
}

// ask returns an agent's reply. An agent that runs always gives one.
func (c *cluster) ask(h *host, name, qtype string, how way) *mdns.Msg {
	if how.transport == "why" {
		return explain(h, name, qtype)
	}
	m := new(mdns.Msg).SetQuestion(name, mdns.StringToType[qtype]).SetEdns0(1232, how.do)
	if how.cookie {
		m.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_COOKIE{Code: mdns.EDNS0COOKIE, Cookie: "0123456789abcdef"}}
	}
	r, err := c.exchange(h, how.transport, m)
	if err != nil {
		broken("a running agent answers", "%s, %s %s by %+v: %v", h.Name, name, qtype, how, err)
	}
	return r
}

// explain returns what `muster why` says that the reply is.
func explain(h *host, name, qtype string) *mdns.Msg {
	type explanation struct {
		Rcode              string
		Answer, Additional []string
	}
	e, err := decode[explanation](h.call("GET", "/v1/dns/explain?tcp&name="+name+"&type="+qtype, ""))
	if err != nil {
		broken("why agrees with DNS", "%s, %s %s: %v", h.Name, name, qtype, err)
	}
	parse := func(lines []string) (records []mdns.RR) {
		for _, line := range lines {
			rr, err := mdns.NewRR(line)
			if err != nil {
				broken("why agrees with DNS", "%s shows %q: %v", h.Name, line, err)
			}
			records = append(records, rr)
		}
		return records
	}
	return &mdns.Msg{MsgHdr: mdns.MsgHdr{Rcode: mdns.StringToRcode[e.Rcode]}, Answer: parse(e.Answer), Extra: parse(e.Additional)}
}

// recordsOf returns the records of a name and type in the model's notation, sorted, and their TTL. targets has the
// addresses of SRV targets.
func recordsOf(section, targets []mdns.RR, name, qtype string) (records []string, ttl int) {
	for _, rr := range section {
		if h := rr.Header(); !strings.EqualFold(h.Name, name) || h.Rrtype != mdns.StringToType[qtype] {
			continue
		}
		ttl = int(rr.Header().Ttl)
		srv, isSRV := rr.(*mdns.SRV)
		if !isSRV {
			records = append(records, mdns.Field(rr, 1))
			continue
		}
		v4, _ := recordsOf(targets, nil, srv.Target, "A")
		v6, _ := recordsOf(targets, nil, srv.Target, "AAAA")
		records = append(records, fmt.Sprint(srv.Priority, " ", srv.Weight, " ", srv.Port, " ", strings.Join(append(v4, v6...), ",")))
	}
	slices.Sort(records)
	return records, ttl
}

// checkAnswer compares one answer with the model, and returns it in a form that can be compared with others.
func (c *cluster) checkAnswer(h *host, q model.Question, how way) string {
	want, mayFail := c.world.Expect(h.Name, q), c.world.MayFail(h.Name, q.Datacenter)
	r := c.ask(h, q.Name(), q.Type, how)
	got, ttl := recordsOf(r.Answer, r.Extra, q.Name(), q.Type)
	if how.transport == "udp" && slices.ContainsFunc(got, func(srv string) bool { return strings.HasSuffix(srv, " ") }) {
		return c.checkAnswer(h, q, way{"tcp", how.do, how.cookie}) // the address of a target did not fit
	}
	if c.stats.answers++; len(want.Must) > 0 && slices.Equal(want.Must, want.May) {
		c.stats.exact++
	}
	c.checkReply(fmt.Sprintf("%s, %s %s by %+v", h.Name, q.Name(), q.Type, how), r, want.Check(got, ttl), mayFail)
	if how.do && c.Signing && h.Datacenter == model.Home && len(got) > 0 {
		c.checkSignature(h, r)
	}
	if want.Limit > 0 {
		return fmt.Sprint(mdns.RcodeToString[r.Rcode], " ", len(got), " records, TTL ", ttl)
	}
	return fmt.Sprint(mdns.RcodeToString[r.Rcode], " ", got, ", TTL ", ttl)
}

// checkReply fails if the reply is an error that is not allowed, or if its records are wrong.
func (c *cluster) checkReply(what string, r *mdns.Msg, wrong error, mayFail bool) {
	switch {
	case r.Rcode == mdns.RcodeServerFailure && mayFail:
	case r.Rcode != mdns.RcodeSuccess && r.Rcode != mdns.RcodeNameError:
		broken("a running agent answers", "%s: %v", what, r)
	case wrong != nil:
		broken("answers hold the healthy instances", "%s: %s %v", what, mdns.RcodeToString[r.Rcode], wrong)
	}
}

func (c *cluster) checkSignature(h *host, r *mdns.Msg) {
	records := slices.DeleteFunc(slices.Clone(r.Answer), func(rr mdns.RR) bool { return rr.Header().Rrtype == mdns.TypeRRSIG })
	for _, rr := range r.Answer {
		if sig, ok := rr.(*mdns.RRSIG); ok && sig.ValidityPeriod(time.Now()) && sig.Verify(c.zoneKey, records) == nil {
			return
		}
	}
	saysUnsigned := slices.ContainsFunc(r.IsEdns0().Option, func(o mdns.EDNS0) bool {
		e, ok := o.(*mdns.EDNS0_EDE)
		return ok && e.InfoCode == mdns.ExtendedErrorCodeRRSIGsMissing
	})
	if mayLackServer := !h.Server && !c.world.Calm(); c.world.Current(h.Name) && !(mayLackServer && saysUnsigned) {
		broken("signatures verify", "%s: %v", h.Name, r)
	}
}

// compareWays asks one question in several ways. Two answers by UDP enclose each, so that a change in between shows.
func (c *cluster) compareWays(h *host, q model.Question) {
	plain := way{transport: "udp"}
	ways := []way{{transport: "tcp"}, {transport: "udp", cookie: true}, {transport: "udp", do: true}, {transport: "tcp", do: true, cookie: true}}
	if !c.ACL || c.world.Current(h.Name) { // it needs a token
		ways = append(ways, way{transport: "why"})
	}
	if c.TLS && c.rng.IntN(4) == 0 {
		ways = append(ways, way{transport: "tls", do: true})
	}
	before := c.checkAnswer(h, q, plain)
	for _, how := range ways {
		got, after := c.checkAnswer(h, q, how), c.checkAnswer(h, q, plain)
		if before == after && got != after {
			broken("all ways give the same answer", "%s, %s %s: %s by %+v, but %s by UDP", h.Name, q.Name(), q.Type, got, how, after)
		}
		before = after
	}
}

// checkRecords checks the configured and the dynamic records.
func (c *cluster) checkRecords(h *host) {
	if h.Datacenter != model.Home {
		return
	}
	for name, want := range c.world.ExpectRecords(h.Name) {
		r := c.ask(h, name, "A", way{transport: "udp"})
		c.checkReply(h.Name+", "+name, r, want.Check(recordsOf(r.Answer, nil, name, "A")), c.world.MayFail(h.Name, model.Home))
	}
}

// checkTransfer copies the zone from a server, and compares it with the model.
func (c *cluster) checkTransfer(h *host) {
	wanted := map[model.Question]model.Expectation{}
	for range 10 {
		q := c.someQuestion()
		q.Datacenter = h.Datacenter
		wanted[q] = c.world.ExpectInZone(h.Name, q)
	}
	conn, err := h.dial(context.Background(), "tcp", "127.0.0.1:8600")
	must(err)
	messages, err := (&mdns.Transfer{Conn: &mdns.Conn{Conn: conn}}).In(new(mdns.Msg).SetAxfr("consul."), "")
	must(err)
	var zone []mdns.RR
	for m := range messages {
		if m.Error != nil {
			broken("a transferred zone parses and agrees", "%s: %v", h.Name, m.Error)
		}
		zone = append(zone, m.RR...)
	}
	for q, want := range wanted {
		if err := want.Check(recordsOf(zone, zone, q.Name(), q.Type)); err != nil {
			broken("a transferred zone parses and agrees", "%s, %s %s: %v", h.Name, q.Name(), q.Type, err)
		}
	}
}

// startRecursor starts a resolver that answers N.example with the address 192.0.2.N.
func (c *cluster) startRecursor() {
	c.recursor = c.net.AddHost(recursorAddr.Addr())
	conn, err := c.recursor.Start().ListenUDP("udp", net.UDPAddrFromAddrPort(recursorAddr))
	must(err)
	go func() {
		for buffer := make([]byte, 512); ; {
			n, from, err := conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			var query mdns.Msg
			if query.Unpack(buffer[:n]) != nil {
				continue
			}
			name := query.Question[0].Name
			r := new(mdns.Msg).SetReply(&query)
			r.RecursionAvailable = true
			if rr, err := mdns.NewRR(name + " 20 A 192.0.2." + strings.Split(name, ".")[0]); err == nil {
				r.Answer = []mdns.RR{rr}
			}
			if wire, err := r.Pack(); err == nil {
				_, _ = conn.WriteToUDPAddrPort(wire, from) // fails only at the end of the run
			}
		}
	}()
}

func (c *cluster) checkRecursion(h *host) {
	if !c.Recursors {
		return
	}
	n := fmt.Sprint(c.rng.IntN(4))
	name, want := n+".example.", []string{"192.0.2." + n}
	r := c.ask(h, name, "A", way{transport: "udp", cookie: c.rng.IntN(2) == 0})
	c.checkReply(h.Name+", "+name, r, model.Expectation{Must: want, May: want}.Check(recordsOf(r.Answer, nil, name, "A")), !c.world.Calm())
}
