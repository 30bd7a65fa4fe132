package upstream

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"
)

var numbered = []server{says(0, "10.0.0.1"), says(0, "10.0.0.2"), says(0, "10.0.0.3")}

// TestDomains checks that the longest domain applies, and that its names never go to other upstreams.
func TestDomains(t *testing.T) {
	cfg := defaults(1)
	cfg.Rules["corp.example."], cfg.Rules["lab.corp.example."] = []string{addr(2)}, []string{addr(3)}
	play(t, cfg, numbered, func(s *stage) {
		for name, from := range map[string]string{
			".": "1", "example.": "1", "xcorp.example.": "1", `x\.corp.example.`: "1", "corp.example.org.": "1",
			"corp.example.": "2", "DB.Corp.Example.": "2", "lab.corp.example.": "3", "a.b.lab.corp.example.": "3",
		} {
			s.want(name, "10.0.0."+from+" ttl 100 in 0s")
		}
		s.set(2, nil)
		s.want("www.corp.example.", "recursor 192.0.2.2:53: connection refused in 0s")

		cfg.Rules = map[string][]string{"corp.example.": {addr(3)}}
		s.Reload(cfg)
		s.want("db.corp.example.", "10.0.0.3 ttl 100 in 0s")
		if q := question(t, "example."); s.forwards(q) || s.Explain(q) != nil {
			t.Error("a name without a rule is forwarded")
		}
	})
}

// TestFile changes a resolv.conf under a running resolver.
func TestFile(t *testing.T) {
	cfg := defaults(0)
	cfg.File = filepath.Join(t.TempDir(), "resolv.conf")
	play(t, cfg, numbered, func(s *stage) {
		s.set(99, says(0, "10.0.0.99"))
		s.want("www.", "recursor "+cfg.File+": open "+cfg.File+": no such file or directory in 0s")
		time.Sleep(failureTTL + fileInterval/2)
		for _, c := range []struct{ text, want string }{
			{"nameserver 192.0.2.99\n", "recursor " + cfg.File + ": has no address but this server's own in 0s"},
			{"# DHCP\nsearch lan\nnameserver 192.0.2.99\nnameserver junk\nnameserver 192.0.2.1\n", "10.0.0.1 ttl 100 in 0s"},
			{"nameserver 192.0.2.1\noptions edns0\n", "10.0.0.1 ttl 98 in 0s"}, // the same servers keep the cache
			{"nameserver 192.0.2.2\nnameserver 192.0.2.3", "10.0.0.2 ttl 100 in 0s"},
			{"", "10.0.0.2 ttl 98 in 0s"},
			{"nameserver 192.0.2.99\n", "10.0.0.2 ttl 97 in 0s"},
			{"nameserver 192.0.2.4\nnameserver 192.0.2.3:53\n", "10.0.0.3 ttl 30 in 0s"},
		} {
			if err := os.WriteFile(cfg.File, []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(fileInterval)
			s.want("www.", c.want)
		}
		cfg.Rules = defaults(1).Rules
		s.Reload(cfg)
		s.want("www.", "10.0.0.1 ttl 100 in 0s")
		s.Reload(defaults(2))
		time.Sleep(2 * fileInterval)
		if got := s.Explain(question(t, "www.")).Upstreams; len(got) != 2 || got[1].Source != "" {
			t.Errorf("the file is still followed: %+v", got)
		}
	})
}

// TestHostName uses a first upstream whose name is unknown at the start, and later changes its address.
func TestHostName(t *testing.T) {
	cfg := defaults(0)
	cfg.Rules["."] = []string{"ns.corp:53", addr(3)}
	play(t, cfg, numbered, func(s *stage) {
		point := func(ips ...string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.hosts["ns.corp"] = nil
			for _, ip := range ips {
				s.hosts["ns.corp"] = append(s.hosts["ns.corp"], netip.MustParseAddr(ip))
			}
		}
		s.want("www.", "10.0.0.3 ttl 30 in 0s")
		point("192.0.2.2", "::ffff:192.0.2.1")
		time.Sleep(hostRetry + fileInterval/2)
		s.want("www.", "10.0.0.1 ttl 100 in 0s")
		point("192.0.2.1", "192.0.2.2")
		time.Sleep(hostInterval)
		s.want("www.", "10.0.0.1 ttl 69 in 0s")
		point()
		time.Sleep(hostInterval)
		s.want("www.", "10.0.0.1 ttl 39 in 0s")
		point("192.0.2.2")
		s.Reload(cfg)
		s.want("www.", "10.0.0.2 ttl 100 in 0s")
	})
}

func TestReaches(t *testing.T) {
	for _, c := range []struct {
		to, listener string
		want         bool
	}{
		{"127.0.0.1:53", "127.0.0.1:53", true}, {"127.0.0.53:53", "127.0.0.1:53", false}, {"127.0.0.1:54", "127.0.0.1:53", false},
		{"[::ffff:127.0.0.1]:53", "127.0.0.1:53", true}, {"0.0.0.0:53", "127.0.0.1:53", true},
		{"127.0.0.2:53", "0.0.0.0:53", true}, {"[::1]:53", "[::]:53", true}, {"203.0.113.77:53", "0.0.0.0:53", false},
	} {
		if got := Reaches(netip.MustParseAddrPort(c.to), []netip.AddrPort{netip.MustParseAddrPort(c.listener)}); got != c.want {
			t.Errorf("%s reaches %s: %t", c.to, c.listener, got)
		}
	}
}

func TestResolvConfSyntax(t *testing.T) {
	file := filepath.Join(t.TempDir(), "resolv.conf")
	const text = "\ufeffnameserver 192.0.2.1#office\r\nnameserver 192.0.2.2;old\n#nameserver 192.0.2.3\nnameserver\n\tnameserver [2001:db8::1]:5353 # x"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readResolvConf(file); err != nil || fmt.Sprint(got) != "[192.0.2.1:53 192.0.2.2:53 [2001:db8::1]:5353]" {
		t.Errorf("%v, %v", got, err)
	}
}

// TestHostsFileIsFollowed changes the file while the name is cached, and then removes the file.
func TestHostsFileIsFollowed(t *testing.T) {
	cfg := defaults(1)
	cfg.HostsFile = filepath.Join(t.TempDir(), "hosts")
	play(t, cfg, []server{company}, func(s *stage) {
		q := question(t, "db.")
		s.want("db.", "10.1.1.1 ttl 100 in 10ms")
		for _, c := range []struct{ text, want string }{{"10.0.0.1 db", "10.0.0.1"}, {"10.0.0.22 db", "10.0.0.22"}, {"", "10.0.0.22"}, {"# none", "cache"}} {
			err := os.WriteFile(cfg.HostsFile, []byte(c.text), 0o600)
			if c.text == "" {
				err = os.Remove(cfg.HostsFile)
			}
			time.Sleep(fileInterval + ms)
			if c.want == "cache" {
				time.Sleep(hostsSettleTime)
			}
			got := "nothing"
			if _, hit := s.AnswerCached(make([]byte, 512), q.key()[:len(q.name)+2], false, true, time.Now()); hit {
				got = "cache"
			} else if m, _, ok := s.Local(q); ok {
				got = dns.Field(m.Answer[0], 1)
			}
			if err != nil || got != c.want {
				t.Errorf("%q: %s, %v; want %s", c.text, got, err, c.want)
			}
		}
	})
}

func (s *stage) forwards(q Question) bool {
	domain, _ := s.Rule(q)
	return domain != ""
}
