package rpc

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

func encoded(t *testing.T, c command.Command) string {
	t.Helper()
	data, err := command.Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// The server's replies to valid and invalid requests.
func TestServerAnswers(t *testing.T) {
	for _, tc := range []struct {
		name, method, path, body, wait string
		leader                         int // index of the node, or -1 for none
		status                         int
		want                           reply // Text is a substring of the actual text
	}{
		{name: "apply", method: "POST", path: pathApply, body: encoded(t, set("k")), status: 200, want: reply{Index: 1, outcome: outcome{OK: true}}},
		{name: "apply elsewhere", method: "POST", path: pathApply, body: encoded(t, set("k")), leader: 1, status: 200, want: reply{Effect: effectNotLeader}},
		{name: "apply without a leader", method: "POST", path: pathApply, body: encoded(t, set("k")), leader: -1, status: 200, want: reply{Effect: effectNotLeader}},
		{name: "no command", method: "POST", path: pathApply, body: "", status: 200, want: reply{outcome: outcome{Code: catalog.Invalid, Text: "too few"}}},
		{name: "command of another version", method: "POST", path: pathApply, body: "\x09\x01{}", status: 200, want: reply{outcome: outcome{Code: catalog.Invalid, Text: "version 9"}}},
		{name: "large command", method: "POST", path: pathApply, body: strings.Repeat("x", command.MaxCommandBytes+1), status: 200, want: reply{outcome: outcome{Code: catalog.TooLarge, Text: "limit"}}},
		{name: "bad wait", method: "POST", path: pathApply, body: encoded(t, set("k")), wait: "soon", status: 200, want: reply{outcome: outcome{Code: catalog.Invalid, Text: "soon"}}},
		{name: "a token", method: "POST", path: pathApply, body: encoded(t, &command.ChangeACL{Checked: true}), status: 200, want: reply{outcome: outcome{Code: catalog.Denied, Text: "disabled"}}},
		{name: "a token in a batch", method: "POST", path: pathApply, body: encoded(t, &command.Once{Command: &command.Batch{Commands: []command.Command{set("k"), &command.ChangeACL{}}}}),
			status: 200, want: reply{outcome: outcome{Code: catalog.Denied, Text: "disabled"}}},
		{name: "get of apply", method: "GET", path: pathApply, status: 405},
		{name: "index", method: "GET", path: pathIndex + "?mode=consistent", status: 200},
		{name: "index elsewhere", method: "GET", path: pathIndex + "?mode=default", leader: 1, status: 200, want: reply{Effect: effectNotLeader}},
		{name: "index of no mode", method: "GET", path: pathIndex + "?mode=stale", status: 200, want: reply{outcome: outcome{Code: catalog.Invalid, Text: "mode"}}},
		{name: "peers", method: "GET", path: pathPeers, leader: -1, status: 200, want: reply{Peers: []string{"", ""}}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 2)
			c.lead("")
			if tc.leader >= 0 {
				c.lead(c.nodes[tc.leader].addr)
			}
			req := httptest.NewRequest(tc.method, tc.path, strings.NewReader(tc.body))
			req.Header.Set(waitHeader, tc.wait)
			w := httptest.NewRecorder()
			c.nodes[0].server.ServeHTTP(w, req)
			if w.Code != tc.status {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
			if tc.status != 200 {
				return
			}
			got, err := decodeReply(w.Body)
			if err != nil {
				t.Fatal(err)
			}
			if got.Effect != tc.want.Effect || got.Index != tc.want.Index || got.Code != tc.want.Code || got.OK != tc.want.OK ||
				!strings.Contains(got.Text, tc.want.Text) || len(got.Peers) != len(tc.want.Peers) {
				t.Errorf("%+v, want %+v", got, tc.want)
			}
			if got.Effect == effectNotLeader && got.Leader != c.Leader() {
				t.Errorf("leader %q", got.Leader)
			}
			if tc.want.Index == 0 && len(c.written()) != 0 {
				t.Error("something was written")
			}
		})
	}
}

// A request body that never ends does not block Close.
func TestServerCloseEndsSlowRequests(t *testing.T) {
	inVirtualTime(t, 1, func(t *testing.T, c *cluster) {
		body, rest := io.Pipe()
		req, err := http.NewRequestWithContext(context.Background(), "POST", "http://"+c.nodes[0].addr+pathApply, body)
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		f := c.agent(nil)
		go func() {
			resp, err := f.conns.forRequests("").RoundTrip(req)
			if err == nil {
				resp.Body.Close()
			}
			done <- err
		}()
		if _, err := rest.Write([]byte{1}); err != nil { // returns once the request is being sent
			t.Fatal(err)
		}
		testwait.Until(t, "connected", func() bool { return c.nodes[0].ln.accepted() > 0 })
		for range 2 {
			if err := c.nodes[0].server.Close(); err != nil {
				t.Error(err)
			}
		}
		if err := <-done; err == nil {
			t.Error("answered")
		}
	})
}
