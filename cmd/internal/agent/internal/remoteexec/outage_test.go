package remoteexec

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/client"
)

// servers fakes the keys of one request. Its times are seconds since the start of the test.
type servers struct {
	downFrom, downUntil, sessionEnds int

	began time.Time
	keys  map[string]string
}

func (s *servers) now() int   { return int(time.Since(s.began).Seconds()) }
func (s *servers) down() bool { return s.downFrom <= s.now() && s.now() < s.downUntil }
func (s *servers) gone() bool { return s.now() >= s.sessionEnds }

func (s *servers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	blocks, _ := time.ParseDuration(r.URL.Query().Get("wait"))
	for ; blocks > 0 && !s.down() && !s.gone(); blocks -= time.Second {
		time.Sleep(time.Second)
	}

	w.Header().Set("X-Consul-Index", "7")
	switch {
	case s.down():
		http.Error(w, "no leader", http.StatusInternalServerError)
	case s.gone() && r.Method == http.MethodPut:
		http.Error(w, "invalid session", http.StatusInternalServerError)
	case s.gone():
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		s.keys[path.Base(r.URL.Path)] = string(body)
		fmt.Fprint(w, "true")
	default:
		fmt.Fprint(w, `[{"Session": "s"}]`)
	}
}

func (s *servers) execution(t *testing.T) *execution {
	s.began = time.Now()
	s.keys = map[string]string{}

	c, err := client.New(client.Config{Via: s})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)

	return &execution{client: c, session: "s", base: "b", node: "n"}
}

func TestCommandBearsAnOutage(t *testing.T) {
	for _, c := range []struct {
		name    string
		servers servers
		why     string
		at      int // give or take one retry
	}{
		{"29 s, late in a blocking read", servers{downFrom: 40, downUntil: 69, sessionEnds: 200}, "has ended", 200},
		{"the servers stay away", servers{downFrom: 40, downUntil: 999, sessionEnds: 200}, "killed, because", 70},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := c.servers.execution(t).watchSession(t.Context())

			at := c.servers.now()
			if !strings.Contains(err.Error(), c.why) || at < c.at || at > c.at+6 {
				t.Errorf("%s: %q after %d s, want %q after %d s", c.name, err, at, c.why, c.at)
			}
		})
	}
}

func TestReportBearsAnOutage(t *testing.T) {
	type keys = map[string]string
	lost := func(code string) string {
		return "\n(the command ended with " + code +
			", but the rest of its output could not be delivered: the agent answered 500: no leader)\n"
	}

	for _, c := range []struct {
		name    string
		servers servers
		code    int
		want    keys
		within  int
	}{
		{"all arrives after 29 s", servers{downUntil: 29, sessionEnds: 999}, 0, keys{"00000": "text", "exit": "0"}, 36},
		{"a loss is no success", servers{downUntil: 45, sessionEnds: 999}, 0, keys{"00001": lost("0"), "exit": "255"}, 52},
		{"a failure keeps its code", servers{downUntil: 45, sessionEnds: 999}, 3, keys{"00001": lost("3"), "exit": "3"}, 52},
		{"the servers stay away", servers{downUntil: 999, sessionEnds: 999}, 0, keys{}, 110},
		{"the caller is gone", servers{}, 0, keys{}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := c.servers.execution(t)
			out := &output{put: e.put}
			fmt.Fprint(out, "text")

			err := e.report(t.Context(), out, c.code)
			if !maps.Equal(c.servers.keys, c.want) || c.servers.now() > c.within {
				t.Errorf("%s: %q after %d s (%v), want %q", c.name, c.servers.keys, c.servers.now(), err, c.want)
			}
		})
	}
}
