package httpapi

import (
	"encoding/json"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
)

const secretDefinition = `{"HTTP": "http://hush:hush@rds/health?key=hush-hush", "Method": "POST", "Body": "hush",
	"Header": {"X-Api-Key": ["hush"], "Host": ["shop"]}, "Interval": "1s"}`

func registrationWith(definition string) string {
	return `{"Node": "rds", "Address": "10.0.0.9", "Service": {"Service": "shop"},
		"Check": {"Name": "up", "ServiceID": "shop", "Status": "passing", "Definition": ` + definition + `}}`
}

// withSecretCheck returns an agent with an external check that has secrets, and tokens that may all read it.
func withSecretCheck(t *testing.T) *aclAgent {
	const reads = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } `

	g := newACLAgent(t, nil)
	g.grant("reader-of-all", reads)
	g.grant("writer-of-others", reads+`node "n1" { policy = "write" } service "web" { policy = "write" }`)
	g.grant("writer-of-service", reads+`service "shop" { policy = "write" }`)
	g.grant("writer-of-node", reads+`node "rds" { policy = "write" }`)

	g.manage("PUT", "/v1/catalog/register", registrationWith(secretDefinition), new(any))
	g.manage("POST", "/v1/query", `{"Name": "shops", "Service": {"Service": "shop"}}`, new(any))
	return g
}

func TestOnlyWritersGetTheSecretsOfACheck(t *testing.T) {
	g := withSecretCheck(t)

	for _, request := range []struct{ method, path, body string }{
		{"GET", "/v1/health/service/shop", ""},
		{"GET", "/v1/health/checks/shop", ""},
		{"GET", "/v1/health/node/rds", ""},
		{"GET", "/v1/health/state/any", ""},
		{"GET", "/v1/internal/ui/nodes", ""},
		{"GET", "/v1/query/shops/execute", ""},
		{"PUT", "/v1/txn", `[{"Check": {"Verb": "get", "Check": {"Node": "rds", "CheckID": "up"}}}]`},
	} {
		for who, want := range map[string]int{"reader-of-all": 0, "writer-of-others": 0, "writer-of-service": 6, "writer-of-node": 6} {
			r := g.as(who, request.method, request.path, request.body)

			if !strings.Contains(r.body, `"Host":["shop"]`) {
				t.Errorf("%s as %s lacks the check: %d %s", request.path, who, r.status, r.body)
			}
			if got := strings.Count(r.body, "hush"); got != want {
				t.Errorf("%s as %s shows %d secrets, want %d: %s", request.path, who, got, want, r.body)
			}
		}
	}
}

func TestAStreamShowsSecretsOnlyToWriters(t *testing.T) {
	for who, want := range map[string]bool{"reader-of-all": false, "writer-of-service": true} {
		g := withSecretCheck(t)
		stream := follow(t, g.fixture, "", g.tokens[who].SecretID)
		stream.next() // the event "begin"

		g.commit(&command.SetStatus{Node: "rds", CheckID: "up", Status: catalog.Critical})

		if _, data := stream.next(); !strings.Contains(data, "X-Api-Key") || strings.Contains(data, "hush") != want {
			t.Errorf("%s gets %s, want the secrets to be shown: %t", who, data, want)
		}
	}
}

func TestAFilterRevealsNoSecretOfACheck(t *testing.T) {
	g := withSecretCheck(t)
	guess := "?filter=" + url.QueryEscape(`Checks.Definition.Body == "hush"`)

	for _, path := range []string{"/v1/health/service/shop", "/v1/prometheus/sd"} {
		for who, want := range map[string]bool{"reader-of-all": false, "writer-of-service": true} {
			if r := g.as(who, "GET", path+guess, ""); r.status != 200 || strings.Contains(r.body, "10.0.0.9") != want {
				t.Errorf("%s as %s: got %d %s, want a match to be %t", path, who, r.status, r.body, want)
			}
		}
	}
}

func TestACheckThatIsWrittenBackKeepsItsSecrets(t *testing.T) {
	for _, tt := range []struct {
		name   string
		edit   func(*api.CheckDefinition)
		status int
	}{
		{"unchanged", func(*api.CheckDefinition) {}, 200},
		{"with another interval", func(d *api.CheckDefinition) { d.Interval = "5s" }, 200},
		{"with another host", func(d *api.CheckDefinition) { d.HTTP = "http://elsewhere/" }, 400},
		{"with another path", func(d *api.CheckDefinition) { d.HTTP = strings.Replace(d.HTTP, "health", "echo", 1) }, 400},
		{"with a renamed header", func(d *api.CheckDefinition) { d.Header["X-Key"] = d.Header["X-Api-Key"] }, 400},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := withSecretCheck(t)
			before := g.state.Snapshot().Check("rds", "up").Definition

			var read []api.HealthCheck
			if err := json.Unmarshal([]byte(g.as("reader-of-all", "GET", "/v1/health/checks/shop", "").body), &read); err != nil {
				t.Fatal(err)
			}
			tt.edit(&read[0].Definition)
			edited, err := json.Marshal(read[0].Definition)
			if err != nil {
				t.Fatal(err)
			}

			if r := g.as("manager", "PUT", "/v1/catalog/register", registrationWith(string(edited))); r.status != tt.status {
				t.Errorf("got %d %s, want %d", r.status, r.body, tt.status)
			}

			after := g.state.Snapshot().Check("rds", "up").Definition
			if after.HTTP != before.HTTP || after.Body != before.Body || !reflect.DeepEqual(after.Header, before.Header) {
				t.Errorf("the check now sends %+v, want the secrets of %+v", after, before)
			}
		})
	}
}
