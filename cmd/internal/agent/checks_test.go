package agent

import (
	"encoding/json"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
)

func TestEditedCheckKeepsItsStatusAndSessions(t *testing.T) {
	files := func(ttl string) string {
		return fmt.Sprintf(`{"services": [{"name": "up", "address": "192.0.2.1", "check": {"ttl": %[1]q}},
			{"name": "down", "address": "192.0.2.2", "check": {"ttl": %[1]q, "status": "passing"}}]}`, ttl)
	}
	a := startAgent(t, "", map[string]string{"a.json": files("1h")})
	a.want("PUT", "/v1/agent/check/pass/service:up", "", 200, "")
	a.want("PUT", "/v1/agent/check/fail/service:down", "", 200, "")
	a.resolves("before", "up.service.consul", "192.0.2.1")
	var session struct{ ID string }
	_, body := a.call("PUT", "/v1/session/create", `{"NodeChecks": [], "ServiceChecks": [{"ID": "service:up"}]}`)
	if err := json.Unmarshal([]byte(body), &session); err != nil {
		t.Fatal(body)
	}
	a.write("a.json", files("2h"))
	if _, err := a.Reload(); err != nil {
		t.Fatal(err)
	}
	a.want("PUT", "/v1/agent/service/register", `{"Name": "up", "Address": "192.0.2.3", "Check": {"TTL": "3h", "Notes": "new"}}`, 200, "")
	a.resolves("after", "up.service.consul", "192.0.2.3")
	a.resolves("failed", "down.service.consul", "")
	if _, body := a.call("GET", "/v1/session/info/"+session.ID, ""); !strings.Contains(body, session.ID) {
		t.Errorf("the session ended: %s", body)
	}
}

func TestRegisteringAgainRestartsTheTTL(t *testing.T) {
	a := startAgent(t, "", nil)
	for id, r := range map[string]struct{ path, body string }{
		"service:web": {"/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1h"}}`},
		"alone":       {"/v1/agent/check/register", `{"Name": "alone", "TTL": "1h"}`},
	} {
		a.want("PUT", r.path, r.body, 200, "")
		a.want("PUT", "/v1/agent/check/pass/"+id, "", 200, "")
		again := time.Now()
		a.want("PUT", r.path, r.body, 200, "")
		if left := a.runner.Next(id).Sub(again); left < time.Hour {
			t.Errorf("%s expires %v after it was registered again", id, left)
		}
	}
}

func TestListenerWatchCanBeTurnedOff(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux watches listening sockets")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for key, want := range map[string]catalog.ListenerState{"": catalog.ListenerWatched, `"disable_listener_watch": true,`: catalog.ListenerOff} {
		a := startAgent(t, "", map[string]string{"a.json": fmt.Sprintf(
			`{%s "service": {"name": "web", "address": "192.0.2.1", "check": {"tcp": ":%d", "interval": "1h"}}}`, key, l.Addr().(*net.TCPAddr).Port)})
		a.resolves("listening", "web.service.consul", "192.0.2.1")
		if _, body := a.call("GET", "/v1/agent/checks/standing", ""); !strings.Contains(body, fmt.Sprintf(`"Listener":%q`, want)) {
			t.Errorf("want %s in %s", want, body)
		}
		checks := a.explain("name=web.service.consul").Names[0].Considered[0].Checks
		if got := checks[len(checks)-1]; got.Listener != string(want) || got.ListenerWhy != want.Describe() {
			t.Errorf("explained as %+v, want %q", got, want)
		}
	}
}

func TestURLsAreStoredAndLeftOutOfDNS(t *testing.T) {
	const url = "grpc://192.0.2.5:9000"
	a := startAgent(t, "", map[string]string{"a.json": `{"service": {"id": "a", "name": "rpc", "address": "` + url + `"}}`})
	a.want("PUT", "/v1/agent/service/register", `{"ID": "b", "Name": "rpc", "Address": "192.0.2.6", "TaggedAddresses": {"grpc": {"Address": "`+url+`"}}}`, 200, "")
	a.resolves("only the IP address", "rpc.service.consul", "192.0.2.6")
	if _, body := a.call("GET", "/v1/catalog/service/rpc", ""); strings.Count(body, url) != 2 {
		t.Errorf("the catalog has %s", body)
	}
	for _, c := range a.explain("name=rpc.service.consul").Names[0].Considered {
		if !slices.Equal(c.URLs, []string{url}) || c.In != (c.ID == "b") {
			t.Errorf("explained as %+v", c)
		}
	}
}

func TestReloadNamesSkippedFiles(t *testing.T) {
	a := startAgent(t, "", nil)
	a.write("web.conf", `{"service": {"name": "web"}}`)
	a.write("web.json~", `{}`)
	for range 2 {
		line, err := a.Reload()
		if err != nil || !strings.HasPrefix(line, "nothing changed; skipped ") || !strings.HasSuffix(line, "web.conf (its name does not end in .json or .hcl)") {
			t.Errorf("reload: %q, %v", line, err)
		}
	}
}
