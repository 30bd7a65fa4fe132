package upstream

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// fromHosts returns the sorted addresses that the hosts file gives a name.
func (s *stage) fromHosts(q Question) string {
	var addrs []string
	if m, _, ok := s.Local(q); ok {
		for _, r := range m.Answer {
			addrs = append(addrs, dns.Field(r, 1))
		}
	}
	slices.Sort(addrs)
	return strings.Join(addrs, " ")
}

func TestHostsFileSettlesBeforeItRemoves(t *testing.T) {
	const one, two = "10.0.0.1 db\r", "10.0.0.2 db\r"
	cfg := defaults(1)
	cfg.HostsFile = filepath.Join(t.TempDir(), "hosts")
	play(t, cfg, []server{company}, func(s *stage) {
		if s.HostsFileError() == nil {
			t.Error("the missing file is not reported")
		}
		for i, c := range []struct {
			text string
			wait time.Duration // 0: a reload
			want string
		}{
			{one + two, 2 * time.Second, "10.0.0.1 10.0.0.2"},
			{"", 4 * time.Second, "10.0.0.1 10.0.0.2"},
			{"10.0.0.", 4 * time.Second, "10.0.0.1 10.0.0.2"},
			{one, 4 * time.Second, "10.0.0.1 10.0.0.2"},
			{one, 3 * time.Second, "10.0.0.1"},
			{"10.0.0.33 db", 2 * time.Second, "10.0.0.33"},
			{"", 2 * time.Second, "10.0.0.33"},
			{"", 0, ""},
		} {
			err := os.WriteFile(cfg.HostsFile, []byte(c.text), 0o600)
			if c.wait == 0 {
				s.Reload(cfg)
			}
			time.Sleep(c.wait + ms)
			if got := s.fromHosts(question(t, "db.")); err != nil || got != c.want || s.HostsFileError() != nil {
				t.Errorf("step %d: %q, %v, %v; want %q", i, got, err, s.HostsFileError(), c.want)
			}
		}
	})
}

func TestHostsFileAddressesAreRotated(t *testing.T) {
	h, _ := parseHosts("10.0.0.1 db\n10.0.0.2 db\n10.0.0.3 db\n")
	first := map[string]bool{}
	for range 200 {
		m, _ := h.answer(question(t, "db."))
		first[dns.Field(m.Answer[0], 1)] = true
	}
	if len(first) != 3 {
		t.Errorf("only %v come first", slices.Collect(maps.Keys(first)))
	}
}
