package dns

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/pkg/throttle"
	"muster/dns/dnssec"
)

const (
	// askAgainAfter is how long a refusal holds before a server is asked again.
	askAgainAfter = time.Second
	// refusalLifetime is how long a refusal is remembered, and maxRefusals how many are.
	refusalLifetime = 2 * checkEvery
	maxRefusals     = 1024
)

// refusals holds the RRsets that the servers have refused to sign, so that queries for them do not wait.
type refusals struct {
	log throttle.Log

	mu   sync.Mutex
	sets map[dnssec.SetKey]refusal
}

type refusal struct {
	records string
	at      time.Time
}

// has reports whether a refusal is to be expected for one of the sets, and whether all were refused a moment ago.
func (r *refusals) has(sets []dnssec.Set) (known, justNow bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.sets) == 0 {
		return false, false
	}
	if len(r.sets) >= maxRefusals {
		r.expire()
	}

	known, justNow = len(r.sets) >= maxRefusals, true
	for _, s := range sets {
		key, _ := s.Key() // an RRset without a key is never stored
		age := time.Since(r.sets[key].at)
		known, justNow = known || age < refusalLifetime, justNow && age < askAgainAfter
	}
	return known, justNow
}

// add records refused sets. It describes the first one that is new, if any.
func (r *refusals) add(sets []dnssec.Set) (added string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire()
	if r.sets == nil {
		r.sets = map[dnssec.SetKey]refusal{}
	}
	for _, s := range sets {
		key, err := s.Key()
		_, known := r.sets[key]
		if err != nil || !known && len(r.sets) >= maxRefusals {
			continue
		}
		q := s.Denies
		if q.Name == "" {
			q = dns.Question{Name: s.Records[0].Header().Name, Qtype: s.Records[0].Header().Rrtype}
		}
		r.sets[key] = refusal{q.Name + " " + dns.Type(q.Qtype).String(), time.Now()}
		if !known && added == "" {
			added = r.sets[key].records
		}
	}
	return added
}

func (r *refusals) expire() {
	now := time.Now()
	maps.DeleteFunc(r.sets, func(_ dnssec.SetKey, old refusal) bool { return now.Sub(old.at) >= refusalLifetime })
}

func (r *refusals) remove(sets []dnssec.Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 0; i < len(sets) && len(r.sets) > 0; i++ {
		key, _ := sets[i].Key()
		delete(r.sets, key)
	}
}

func (r *refusals) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sets = nil
}

func (r *refusals) list() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire()
	var out []string
	for _, refusal := range r.sets {
		out = append(out, refusal.records)
	}
	slices.Sort(out)
	return slices.Compact(out)
}
