package dns

// This file serves client agents whose servers are at state level 3. Those servers sign only their own answers.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/dns/dnssec"
	"muster/dns/resolve"
)

// ErrOldServers means that the servers run a release that signs only its own answers.
var ErrOldServers = errors.New("the servers do not sign for other agents")

// fetchFromOldServer asks a server for its own answer, and caches the signatures in it.
func (f *fetcher) fetchFromOldServer(ctx context.Context, keys *dnssec.Keys, q resolve.Question) (*dns.Msg, error) {
	m := new(dns.Msg).SetQuestion(q.Name, q.Type).SetEdns0(dns.MaxMsgSize, true)
	m.RecursionDesired = false // this agent asks its own recursors for names outside our zones
	query, err := m.Pack()
	if err != nil {
		return nil, err
	}
	reply, err := f.servers.Query(ctx, query)
	if err == nil {
		err = m.Unpack(reply)
	}
	if errors.Is(err, dnssec.ErrBusy) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoServer, err)
	}
	f.signatures.Learn(keys, m, time.Now())
	return m, nil
}

// answerOfOldServer converts the reply that fetchFromOldServer returned.
func answerOfOldServer(m *dns.Msg) resolve.Answer {
	extra := slices.DeleteFunc(m.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	return resolve.Answer{Rcode: m.Rcode, Authoritative: m.Authoritative, Answer: m.Answer, Ns: m.Ns, Extra: extra, Signed: true}
}
