package upstream

import (
	"errors"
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
			{"", 2 * time.Second, "10.0.0.1 10.0.0.2"},
			{"10.0.0.", 2 * time.Second, "10.0.0.1 10.0.0.2"},
			{one + two, 2 * time.Second, "10.0.0.1 10.0.0.2"}, // an entry that returns gets a new wait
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

func TestHostsFileThatKeepsChanging(t *testing.T) {
	cfg := defaults(1)
	cfg.HostsFile = filepath.Join(t.TempDir(), "hosts")
	date := time.Date(1990, 1, 1, 0, 0, 0, 0, time.UTC)

	play(t, cfg, []server{company}, func(s *stage) {
		for _, step := range []struct{ name, text, want string }{
			{"all are there", "10.0.0.1 db\n10.0.0.2 db\n10.0.0.3 db\n", "10.0.0.1 10.0.0.2 10.0.0.3"},
			{"the third waits", "10.0.0.1 db\n10.0.0.2 db\n", "10.0.0.1 10.0.0.2 10.0.0.3"},
			{"the third goes while the second waits", "10.0.0.1 db\n", "10.0.0.1 10.0.0.2"},
			{"the second goes although the file changes", "10.0.0.1 db #1", "10.0.0.1"},
			{"a change with the same size and date is seen", "10.0.0.9 db #1", "10.0.0.9"},
		} {
			err := errors.Join(os.WriteFile(cfg.HostsFile, []byte(step.text), 0o600), os.Chtimes(cfg.HostsFile, date, date))
			if err != nil {
				t.Fatal(err)
			}

			time.Sleep(3*time.Second + ms)
			if got := s.fromHosts(question(t, "db.")); got != step.want {
				t.Errorf("%s: db has %q, want %q", step.name, got, step.want)
			}
		}

		if left := len(s.routes.Load().hosts.pointers); left != 2 {
			t.Errorf("%d reverse names are left, want those of 10.0.0.9 and of 10.0.0.1, which still waits", left)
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
