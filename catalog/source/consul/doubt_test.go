package consul

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"muster/catalog/client"
	"muster/catalog/pkg/testwait"
)

func someKeys(n int) map[string]value {
	out := map[string]value{}
	for i := range n {
		out[fmt.Sprintf("app/%02d", i)] = value{Value: []byte("x")}
	}
	return out
}

// Consul loses some of 20 keys. The test counts how many muster keeps.
func TestLostKeys(t *testing.T) {
	for _, tc := range []struct {
		name   string
		left   int
		resets int
		after  time.Duration
		want   int
		says   string
	}{
		{"a few are deleted", 15, 0, 0, 15, ""},
		{"most are missing at once", 2, 0, 0, 20, "18 of 20 keys"},
		{"for long", 2, 0, SettleTime + time.Second, 2, ""},
		{"one is missing after a restore", 19, 1, 0, 20, "1 of 20 keys"},
		{"all are missing", 0, 0, 0, 20, "has none"},
		{"for ever", 0, 0, 1000 * time.Hour, 20, "has none"},
	} {
		b := newTable(t)
		k := &keyCopier{KeyPrefix: KeyPrefix{"app/", OwnerConsul}, musterSide: &musterSide{applyTo{b}, b.state.Snapshot}, lossGuard: lossGuard{settle: SettleTime}}
		now, said := time.Now(), ""
		copyAll := func(theirs, resets int, at time.Time) {
			pairs, _ := b.state.Snapshot().Pairs("app/")
			held, err := k.copy(t.Context(), someKeys(theirs), ourKeys(pairs), resets, at)
			if err != nil {
				t.Fatal(err)
			}
			if said = ""; held != nil {
				said = held.Error()
			}
		}
		copyAll(20, 0, now)
		copyAll(tc.left, tc.resets, now)
		copyAll(tc.left, tc.resets, now.Add(tc.after))
		if pairs, _ := b.state.Snapshot().Pairs("app/"); len(pairs) != tc.want || !strings.Contains(said, tc.says) || tc.says == "" && said != "" {
			t.Errorf("%s: %d keys, status %q; want %d, %q", tc.name, len(pairs), said, tc.want, tc.says)
		}
	}
}

// After a failure the next request does not block. A response filtered by ACLs counts as a failure.
func TestFollowAsksAtOnceAfterFailure(t *testing.T) {
	t.Parallel()
	asked, n := make(chan string, 10), 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n++
		asked <- r.URL.Query().Get("index")
		w.Header().Set("X-Consul-Index", "5")
		switch n {
		case 2:
			w.WriteHeader(http.StatusInternalServerError)
		case 3:
			w.Header().Set("X-Consul-Results-Filtered-By-Acls", "true")
		case 5:
			<-r.Context().Done()
		}
		io.WriteString(w, `[{"Node": "consul1", "Address": "10.1.0.1"}]`)
	}))
	defer server.Close()
	api, err := client.New(client.Config{Addr: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	ctx, stop := context.WithCancel(t.Context())
	done, reports := make(chan struct{}), make(chan error, 10)
	go func() { defer close(done); newConsulSide(api, "").follow(ctx, func(err error) { reports <- err }) }()
	for i, want := range []string{"", "5", "", "", "5"} {
		if got := testwait.Receive(t, "a request", asked); got != want {
			t.Errorf("request %d asks past index %q, want %q", i+1, got, want)
		}
	}
	stop()
	<-done
	for i, fails := range []bool{false, true, true, false} {
		if err := <-reports; (err != nil) != fails {
			t.Errorf("answer %d: %v", i+1, err)
		}
	}
}

// The first failure of any task is reported, even before the first catalog read.
func TestFirstFailureIsReported(t *testing.T) {
	var s status
	m := New(Config{Source: &s, Consul: &client.Client{}, Logger: slog.New(slog.DiscardHandler)})
	m.problems = map[string]error{"": errNoAnswer}
	m.setStatus("keys app/", errors.New("no token"))
	if s.problem() != "no token" {
		t.Errorf("status %s", s.problem())
	}
}
