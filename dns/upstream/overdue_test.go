package upstream

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

const timedOut = "recursor 192.0.2.1:53: no reply in 2s in 2s"

// TestOverdueReply asks twice for a name that takes longer than the timeout of 2 s.
func TestOverdueReply(t *testing.T) {
	takes := func(d time.Duration) server { return company.except("db.", d, "10.2.2.2") }
	pause := func(d time.Duration) func(*stage) { return func(*stage) { time.Sleep(d) } }
	slow := takes(3 * time.Second)
	for name, c := range map[string]struct {
		servers []server
		first   string
		between func(*stage)
		second  string
	}{
		"a later retry":    {[]server{slow}, timedOut, pause(3 * time.Second), "10.2.2.2 ttl 98 in 0s"},
		"a retry at once":  {[]server{slow}, timedOut, pause(0), "10.2.2.2 ttl 99 in 2s"},
		"beyond the bound": {[]server{takes(13 * time.Second)}, timedOut, pause(15 * time.Second), timedOut},
		"it replaces a failover": {[]server{slow, public},
			"NXDOMAIN ttl 5 in 2.001s", pause(1500 * ms), "10.2.2.2 ttl 99 in 0s"},
		"it is a failover": {[]server{says(0, "REFUSED"), slow},
			"recursor 192.0.2.1:53: says REFUSED; recursor 192.0.2.2:53: no reply in 2s in 2s",
			pause(1500 * ms), "10.2.2.2 ttl 29 in 0s"},
		"a newer answer stays": {[]server{slow}, timedOut, func(s *stage) {
			s.set(1, company)
			s.want("db.corp.", "10.1.1.1 ttl 100 in 10ms")
			time.Sleep(2 * time.Second)
		}, "10.1.1.1 ttl 97 in 0s"},
		"a flush drops it": {[]server{slow}, timedOut, func(s *stage) {
			_, _ = s.Flush(".")
			time.Sleep(3 * time.Second)
		}, timedOut},
		"a slow upstream stays down": {[]server{says(3*time.Second, "10.2.2.2"), public},
			"NXDOMAIN ttl 5 in 2.001s", func(s *stage) {
				time.Sleep(1500 * ms)
				s.want("www.example.", "198.51.100.1 ttl 30 in 1ms")
			}, "10.2.2.2 ttl 99 in 0s"},
		"a slow upstream renews it": {[]server{says(3*time.Second, "10.2.2.2")}, timedOut, func(s *stage) {
			time.Sleep(200 * time.Second)
			s.want("db.corp.", "10.2.2.2 ttl 30 stale in 1.8s")
			time.Sleep(2 * time.Second)
		}, "10.2.2.2 ttl 99 in 0s"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, defaults(len(c.servers)), c.servers, func(s *stage) {
				s.want("db.corp.", c.first)
				c.between(s)
				s.want("db.corp.", c.second)
			})
		})
	}
}

func TestOverdueRepliesAreLimited(t *testing.T) {
	play(t, defaults(1), []server{company.except("db", 3*time.Second, "10.2.2.2")}, func(s *stage) {
		var clients sync.WaitGroup
		for i := range 2 * maxOverdue {
			clients.Go(func() { s.want(fmt.Sprintf("db%d.", i), timedOut) })
		}
		clients.Wait()
		time.Sleep(overdueWait)
		if n := s.flush(func(e *entry) bool { return e.reply.err == nil }); n != maxOverdue {
			t.Errorf("%d replies are cached, want %d", n, maxOverdue)
		}
	})
}
