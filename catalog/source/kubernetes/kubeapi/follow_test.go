package kubeapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/source/kubernetes/kubeapi"
	"muster/catalog/source/kubernetes/kubetest"
	"muster/contrib/testkit/memnet"
)

// transcript is a listener that writes down its calls, without repeats.
type transcript struct {
	mu    sync.Mutex
	lines []string
	last  string
}

func (l *transcript) note(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if line != l.last {
		l.lines, l.last = append(l.lines, line), line
	}
}

func (l *transcript) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := strings.Join(l.lines, "; ")
	l.lines = nil
	return text
}

func (l *transcript) Keep(n *kubeapi.Node) bool { return n.Metadata.Name != "unwanted" }
func (l *transcript) Set(n *kubeapi.Node)       { l.note("set " + n.Metadata.Name) }
func (l *transcript) Delete(n *kubeapi.Node)    { l.note("delete " + n.Metadata.Name) }
func (l *transcript) Paused()                   {}
func (l *transcript) Confirmed()                {}
func (l *transcript) Watching(err error)        { l.note(fmt.Sprint("watching: ", err)) }

func (l *transcript) Replace(_ string, all []*kubeapi.Node) {
	line := "list"
	for _, n := range all {
		line += " " + n.Metadata.Name
	}
	l.note(line)
}

func node(name string) *kubeapi.Node { return &kubeapi.Node{Metadata: kubeapi.Metadata{Name: name}} }

// refuse returns an interceptor that refuses the first requests whose query has a text.
func refuse(status, times int, text string) func(*http.Request) int {
	var seen atomic.Int64
	return func(r *http.Request) int {
		if strings.Contains(r.URL.RawQuery, text) && seen.Add(1) <= int64(times) {
			return status
		}
		return 0
	}
}

func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, network := kubetest.New("uid"), memnet.New(1)
		listener, err := network.AddHost(netip.MustParseAddr("10.0.0.1")).Start().Listen("tcp", "10.0.0.1:80")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: api}
		go server.Serve(listener)
		defer server.Close()
		client := &kubeapi.Client{Kubeconfig: filepath.Join(t.TempDir(), "config"), Network: network.AddHost(netip.MustParseAddr("10.0.0.2")).Start()}
		if err := os.WriteFile(client.Kubeconfig, kubetest.Kubeconfig("10.0.0.1:80"), 0o600); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		got := new(transcript)
		expire := func() { api.Set(new(kubeapi.Service)); api.Forget() } // the follower gets no event for it
		const listed = "list a c d; watching: <nil>"
		for _, step := range []struct {
			name string
			do   func()
			want string
		}{
			{"a list of several pages", func() {
				for _, name := range []string{"a", "b", "c", "unwanted"} {
					api.Set(node(name))
				}
				go kubeapi.Follow(ctx, client, kubeapi.Nodes, got)
			}, "list a b c; watching: <nil>"},
			{"changes", func() { api.Set(node("d")); api.Delete(node("b")) }, "set d; delete b"},
			{"a watch ends, and the next continues", func() { api.Intercept(nil); api.Set(node("a")) }, "watching: <nil>; set a"},
			{"a bookmark saves a list", func() { expire(); time.Sleep(time.Hour + time.Second/2) }, "watching: <nil>"},
			{"an expired version is no failure", func() { expire(); api.Intercept(nil) }, listed},
			{"a short throttling is no failure", func() { api.Intercept(refuse(429, 3, "")) }, ""},
			{"a long one is", func() { api.Intercept(refuse(429, 4, "")) }, "watching: watch nodes: identify the cluster: status 429: refused by the test; " + listed},
			{"half a list is not delivered", func() { expire(); api.Intercept(refuse(410, 2, "continue")) }, "watching: list nodes: status 410: refused by the test; " + listed},
			{"a reply from something else", func() { expire(); api.Intercept(refuse(200, 2, "limit")) }, "watching: list nodes: the reply is not a list of Kubernetes; " + listed},
			{"another cluster", func() {
				api.Set(&kubeapi.Namespace{Metadata: kubeapi.Metadata{Name: "kube-system", UID: "other"}})
				api.Intercept(nil)
			}, "watching: watch nodes: the kubeconfig now leads to another cluster; " + listed},
			{"a lost storage", api.LoseStorage, "watching: watch nodes: read from the API server's storage: context deadline exceeded"},
			{"its return", func() { api.Intercept(nil) }, listed},
			{"a refusal", func() { api.Intercept(refuse(403, 1, "")) }, "watching: watch nodes: identify the cluster: status 403: refused by the test; " + listed},
		} {
			step.do()
			time.Sleep(30 * time.Second)
			if text := got.take(); text != step.want {
				t.Fatalf("%s:\n got %s\nwant %s", step.name, text, step.want)
			}
		}
	})
}
