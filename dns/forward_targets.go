package dns

// This file adds the addresses of SRV targets that are outside our zones (RFC 2782).

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/resolve"
	"muster/dns/upstream"
)

const (
	// targetWait limits the wait for the addresses of SRV targets. The reply is valid without them.
	targetWait = 500 * time.Millisecond
	// maxTargetLookups limits the questions that one query sends to the recursors: both families of 16 targets.
	maxTargetLookups = 32
)

// addTargets adds the addresses of SRV targets to the answer. It takes all that the recursors' cache has, and asks for
// the first of the others. So a few queries fill the cache, and workers then answer with all. Late replies are left out.
func (h *Handler) addTargets(ctx context.Context, set *settings, q *query, a resolve.Answer, targets []string) resolve.Answer {
	ctx, cancel := context.WithTimeout(ctx, targetWait)
	defer cancel()

	questions := addressQuestions(targets)
	if a.Instances >= h.large.minInstances { // workers never cache this answer, so each query would read all targets
		questions = questions[:min(len(questions), maxTargetLookups)]
	}

	found := make([][]dns.RR, len(questions))
	var asking sync.WaitGroup
	lookups := 0
	for i, question := range questions {
		ask := func() {
			found[i] = chainFrom(question.Name, question.Qtype, h.askRecursors(ctx, set, q, question, glue).Answer)
		}

		switch {
		case set.hasCached(q, question):
			ask()
		case lookups < maxTargetLookups:
			lookups++
			asking.Go(ask)
		}
	}

	asking.Wait()
	return withExtra(a, found)
}

// hasCached reports whether the recursors' cache answers a question that is asked for q.
func (s *settings) hasCached(q *query, question dns.Question) bool {
	asked, err := upstream.NewQuestion(question, q.edns.DO, q.msg.CheckingDisabled)
	return err == nil && s.recursor.Has(asked)
}

// addressQuestions returns the questions for both address families of each name.
func addressQuestions(names []string) (questions []dns.Question) {
	for _, name := range names {
		for _, qtype := range [...]uint16{dns.TypeA, dns.TypeAAAA} {
			questions = append(questions, dns.Question{Name: name, Qtype: qtype, Qclass: dns.ClassINET})
		}
	}
	return questions
}

// withExtra adds records to the additional section, each once. Aliases of several targets can lead to the same records.
func withExtra(a resolve.Answer, found [][]dns.RR) resolve.Answer {
	a.Extra = slices.Clip(a.Extra)
	byOwner := map[string][]dns.RR{}
	for _, rr := range slices.Concat(found...) {
		owner := catalog.Fold(rr.Header().Name)
		if slices.ContainsFunc(byOwner[owner], func(have dns.RR) bool { return dns.IsDuplicate(have, rr) }) {
			continue
		}

		byOwner[owner] = append(byOwner[owner], rr)
		a.Extra = append(a.Extra, rr)
	}
	return a
}
