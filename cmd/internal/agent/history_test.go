package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/command"
	"muster/cmd/internal/config"
	"muster/contrib/testkit/testwait"
)

// history returns the events of a request, one per line, with their authors.
func (a *testAgent) history(path string) string {
	_, body := a.call("GET", path, "")
	var h api.History
	if err := json.Unmarshal([]byte(body), &h); err != nil {
		return body
	}
	var lines []string
	for _, e := range h.Events {
		longElection := e.Action == api.ActionGap && strings.Contains(e.Detail, "knows of no leader")
		if e.Kind == api.HistoryLeader || longElection {
			continue // a busy machine causes elections, and slows them down
		}
		line := fmt.Sprint(cmp.Or(e.Name, e.Service), " ", e.Action)
		if by := e.By; by != nil {
			line += fmt.Sprintf(" by %q from %s at %s", by.Token, by.Address, by.Agent)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// Every agent names the client and the token of a change, wherever the request arrived and whoever synced it.
func TestHistoryNamesAuthors(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		files := aclFile(`, "default_policy": "deny", "tokens": {"initial_management": "` + rootToken + `", "agent": "` + rootToken + `"}`)
		c := setup{files: files}.startCluster(t, 3, 1)
		client := c.by["c1"]
		client.awaitRoot()
		client.mustPut(as(rootToken, "/v1/acl/policy"), `{"Name": "app", "Rules": "key_prefix \"app/\" { policy = \"write\" }"}`)
		client.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+webToken+`", "Description": "deploy", "ServiceIdentities": [{"ServiceName": "web"}], "Policies": [{"Name": "app"}]}`)
		for _, path := range []string{"register", "maintenance/w1?enable=true", "deregister/w1"} {
			before := client.history(as(rootToken, "/v1/history?service=web"))
			client.mustPut(as(webToken, "/v1/agent/service/"+path), `{"Name": "web", "ID": "w1"}`)
			testwait.NoError(t, path, func() error {
				if now := client.history(as(rootToken, "/v1/history?service=web")); now == before {
					return fmt.Errorf("the history is still %q", now)
				}
				return nil
			})
		}
		forged, err := http.NewRequestWithContext(t.Context(), "PUT", "http://"+client.HTTPAddrs()[0].String()+as(webToken, "/v1/kv/app/a"), nil)
		if err != nil {
			t.Fatal(err)
		}
		forged.Header.Set(command.AuthorHeader, "1|other||192.0.2.1||elsewhere")
		forged.Close = true
		if resp, err := client.http.Do(forged); err != nil || resp.Body.Close() != nil {
			t.Fatal(err)
		}
		c.by["s2"].want("DELETE", as(webToken, "/v1/kv/app/?recurse"), "", 200, "true")

		const by = ` by "deploy" from 127.0.0.1 at `
		for _, a := range c.running() {
			for path, want := range map[string]string{
				as(rootToken, "/v1/history?service=web"): "w1 registered" + by + "c1\nw1 left DNS" + by + "c1\nweb no healthy instance\nw1 deregistered" + by + "c1",
				as(rootToken, "/v1/history?key=app/"):    "app/a created" + by + "c1\napp/ deleted" + by + "s2",
				"/v1/history":                            "",
			} {
				testwait.Equal(t, a.name+" "+path, want, func() string { return a.history(path) })
			}
		}
		if all := client.history(as(rootToken, "/v1/history")); !strings.Contains(all, `app created by "Initial Management Token" from 127.0.0.1 at c1`) {
			t.Errorf("a forwarded request has lost its author:\n%s", all)
		}
	})
}

// The history outlives every server that saw it happen.
func TestHistorySurvivesItsServers(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: func(cfg *config.Config) {
			compactOften(cfg)
			cfg.DataDir = "" // on disk, compacted entries stay until a segment is full
		}}.startCluster(t, 3, 0)
		c.by["s1"].setKey("first", "1")
		want := c.by["s1"].history("/v1/history?key=first")
		if !strings.HasPrefix(want, "first created by") {
			t.Fatalf("history: %q", want)
		}
		c.writeKeys("filler/", 50)
		for _, name := range []string{"s1", "s2", "s3"} {
			c.kill(c.by[name])
			a := c.wipe(c.by[name])
			c.awaitVoter(a)
			a.logged("nstalled remote snapshot")
			testwait.Equal(t, "the history of "+name, want, func() string { return a.history("/v1/history?key=first") })
		}
	})
}
