package dns

import (
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"muster/dns/dnssec"
	"muster/dns/tsig"

	"github.com/miekg/dns"
)

func TestAFullTableOfRefusalsExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sets []dnssec.Set
		for n := range maxRefusals + 1 {
			header := dns.RR_Header{Name: fmt.Sprintf("n%d.consul.", n), Rrtype: dns.TypeTXT, Class: dns.ClassINET}
			sets = append(sets, dnssec.Set{Records: []dns.RR{&dns.TXT{Hdr: header, Txt: []string{"x"}}}})
		}
		beyond := sets[maxRefusals:]

		var r refusals
		r.add(sets)
		if known, _ := r.has(beyond); !known || len(r.sets) != maxRefusals {
			t.Errorf("%d refusals are kept, and more are expected: %t; want %d and true", len(r.sets), known, maxRefusals)
		}

		time.Sleep(refusalLifetime)
		if known, _ := r.has(beyond); known {
			t.Error("expired refusals keep a query from waiting for its signature")
		}
	})
}

func TestAFullReplayCacheTakesNewUpdates(t *testing.T) {
	newest := &tsig.Signature{}
	now := newest.Expires()
	cache := replayCache{rcodes: map[string]int{}}
	for n := range maxReplayEntries {
		mac := strconv.Itoa(n)
		cache.rcodes[mac] = dns.RcodeSuccess
		cache.order = append(cache.order, replayEntry{mac, now})
	}

	cache.add(newest, dns.RcodeRefused, now)

	if rcode, _ := cache.find(newest); rcode != dns.RcodeRefused {
		t.Error("the newest update is not remembered")
	}
	if _, kept := cache.rcodes["0"]; kept || len(cache.rcodes) != maxReplayEntries {
		t.Errorf("%d updates are kept, the oldest too: %t; want %d without it", len(cache.rcodes), kept, maxReplayEntries)
	}
}

func TestLargeAnswersInUseOutlastOthers(t *testing.T) {
	var cache largeAnswers
	now := time.Now()
	for _, key := range []string{"popular", "a", "b", "c", "d"} {
		now = now.Add(time.Second)
		cache.find([]byte("popular"), now)
		cache.setSize(cache.add([]byte(key), now), largeBytes/3)
	}

	for key, want := range map[string]bool{"popular": true, "a": false, "b": false, "c": true, "d": true} {
		if got := cache.find([]byte(key), now) != nil; got != want {
			t.Errorf("%s is cached: %t, want %t", key, got, want)
		}
	}
}
