package dns

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// targetWait limits the wait for the addresses of SRV targets. The reply is valid without them.
const targetWait = 500 * time.Millisecond

// addTargets asks the recursors for the addresses of SRV targets and adds them to the answer (RFC 2782). Late replies
// are left out.
func (h *Handler) addTargets(ctx context.Context, set *settings, q *query, a Answer, targets []string) Answer {
	ctx, cancel := context.WithTimeout(ctx, targetWait)
	defer cancel()
	types := []uint16{dns.TypeA, dns.TypeAAAA}
	found := make([][]dns.RR, len(targets)*len(types))
	var asking sync.WaitGroup
	for i, target := range targets {
		for k, qtype := range types {
			asking.Go(func() {
				if m, _ := h.askRecursors(ctx, set, q, dns.Question{Name: target, Qtype: qtype, Qclass: dns.ClassINET}); m != nil {
					found[i*len(types)+k] = chainFrom(target, qtype, m.Answer)
				}
			})
		}
	}
	asking.Wait()
	a.Extra = slices.Clip(a.Extra)
	for _, records := range found {
		for _, rr := range records {
			if !slices.ContainsFunc(a.Extra, func(have dns.RR) bool { return dns.IsDuplicate(have, rr) }) {
				a.Extra = append(a.Extra, rr)
			}
		}
	}
	return a
}
