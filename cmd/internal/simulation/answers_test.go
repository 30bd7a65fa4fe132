package simulation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
)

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
		broken("a running agent answers", "%s, %s %s by %+v: %v", h.Label, name, qtype, how, err)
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
		broken("why agrees with DNS", "%s, %s %s: %v", h.Label, name, qtype, err)
	}
	parse := func(lines []string) (records []mdns.RR) {
		for _, line := range lines {
			rr, err := mdns.NewRR(line)
			if err != nil {
				broken("why agrees with DNS", "%s shows %q: %v", h.Label, line, err)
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
			data, _, _ := strings.Cut(strings.ToLower(mdns.Field(rr, 1)), "._")               // an instance's name ends with that of its service
			if !strings.HasPrefix(data, "consul-") && !strings.HasPrefix(data, "external-") { // the meta that agents and sources add
				records = append(records, data)
			}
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
	name := q.Name()
	if how.transport == "tcp" {
		name = strings.ToUpper(name)
	}
	r := c.ask(h, name, q.Type, how)
	if c.checkNarrowAnswer(h, q, r) {
		return mdns.RcodeToString[r.Rcode]
	}
	got, ttl := recordsOf(r.Answer, r.Extra, name, q.Type)
	lacksAddress := slices.ContainsFunc(got, func(srv string) bool { return strings.HasSuffix(srv, " ") })
	if lacksAddress && how.transport == "udp" {
		return c.checkAnswer(h, q, way{"tcp", how.do, how.cookie}) // the address of a target did not fit
	}

	const maxSignedTargets = 10 // a signed answer with more has no additional records
	if lacksAddress && how.do && c.Signing && len(got) > maxSignedTargets {
		return c.checkAnswer(h, q, way{"tcp", false, how.cookie})
	}

	if q.Kind == model.AllName { // two datacenters may have targets with the same address
		got = slices.Compact(got)
	}
	requireOnePrimary(h, q, got)
	want := c.world.Expect(h.Label, q) // after the query, because a timer may have made a change possible
	mayFail := c.world.MayFail(h.Label, q.Datacenter)
	switch q.Kind {
	case model.QueryName, model.AllName, model.NearestName: // the other datacenter may be out of reach
		mayFail = mayFail || c.Remote && !(c.world.Calm() && c.world.AllCurrent())
	case model.ReverseName:
		mayFail = mayFail || c.Recursors && !c.world.Calm()
	}
	if c.tally.count(checkGroup, "answers"); want.Exact() {
		c.tally.count(checkGroup, exactAnswers)
	}
	if len(want.Must) > 0 || want.Exists || want.Absent {
		c.tally.count(nameGroup, string(q.Kind))
	}
	wrong := want.Check(got, ttl)
	if absent := r.Rcode == mdns.RcodeNameError; wrong == nil && (absent && want.Exists || !absent && want.Absent) {
		wrong = errors.New("is the wrong code")
	}
	if r.Rcode != mdns.RcodeSuccess && r.Rcode != mdns.RcodeNameError || wrong != nil {
		c.checkReply(fmt.Sprintf("%s, %s %s by %+v", h.Label, name, q.Type, how), r, wrong, mayFail)
	}
	// Reverse names are outside the zone, and servers do not sign what only a client's files hold.
	signed := q.Kind != model.ReverseName && (h.Server || q.Subject != "www")
	if how.do && c.Signing && h.Datacenter == model.Home && len(got) > 0 && signed {
		c.checkSignature(h, r)
	}
	if want.Drawn {
		return fmt.Sprint(mdns.RcodeToString[r.Rcode], " with light addresses, TTL ", ttl)
	}
	if want.Limit > 0 || want.AnyWeight || q.Kind == model.NameServersName {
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
		broken("answers agree with the model", "%s: %s %v", what, mdns.RcodeToString[r.Rcode], wrong)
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
	if mayLackServer := !h.Server && !c.world.Calm(); c.world.Current(h.Label) && !(mayLackServer && saysUnsigned) {
		broken("signatures verify", "%s: %v", h.Label, r)
	}
}

// compareWays asks one question in several ways. Two answers by UDP enclose each, so that a change in between shows.
func (c *cluster) compareWays(h *host, q model.Question) {
	plain := way{transport: "udp"}
	ways := []way{{transport: "tcp"}, {transport: "udp", cookie: true}, {transport: "udp", do: true}, {transport: "tcp", do: true, cookie: true}}
	forwarded := q.Kind == model.ReverseName && c.Recursors
	if (!c.ACL || c.world.Current(h.Label)) && !forwarded { // it needs a token, and asks no recursor
		ways = append(ways, way{transport: "why"})
	}
	if c.TLS && c.rng.IntN(4) == 0 {
		ways = append(ways, way{transport: "tls", do: true})
	}
	before := c.checkAnswer(h, q, plain)
	for _, how := range ways {
		got, after := c.checkAnswer(h, q, how), c.checkAnswer(h, q, plain)
		if how.do && c.Signing && h.PreferReachable && !c.world.Calm() {
			got = after // without a server, a signed answer keeps the hosts that are out of reach
		}
		if before == after && got != after && (!forwarded || c.world.Calm()) {
			broken("all ways give the same answer", "%s, %s %s: %s by %+v, but %s by UDP", h.Label, q.Name(), q.Type, got, how, after)
		}
		before = after
	}
}
