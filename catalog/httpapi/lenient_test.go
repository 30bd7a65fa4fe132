package httpapi

import (
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

const lenientID = "40e4a748-2192-161a-0510-9bf59fe950b5"

// lenientFixture has the agent's node n1, and the external node rds.
func lenientFixture(t *testing.T, level int) *fixture {
	f := newFixture(t, nil)
	if _, err := f.consensus.Apply(t.Context(), &command.SetLevel{Level: level}); err != nil {
		t.Fatal(err)
	}
	const db = `"Service": {"Service": "db"}, "Check": {"CheckID": "service:db", "ServiceID": "db", "Status": "passing"}`
	f.put("/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", `+db+`, "Checks": [{"CheckID": "serfHealth", "Status": "passing"}]}`)
	f.put("/v1/catalog/register", `{"Node": "rds", "ID": "`+lenientID+`", "Address": "10.0.0.2", `+db+`}`)
	return f
}

// Each case is a request that Consul serves. It may be followed by a read. want is part of the last response.
func TestServesWhatConsulServes(t *testing.T) {
	const (
		deleteOnGone = `[{"Service": {"Verb": "delete", "Node": "gone", "Service": {"ID": "db"}}}, {"Check": {"Verb": "delete", "Check": {"Node": "gone", "CheckID": "c"}}}]`
		noTemplate   = `{"Name": "q", "Template": {"RemoveEmptyTags": true}, "Service": {"Service": "db"}}`
	)
	for _, c := range []struct {
		request, body, read, want string
		level                     int // 0: the newest
	}{
		{request: "GET /v1/catalog/services?index=", want: `{"db":[]}`},
		{request: "GET /v1/catalog/node/" + lenientID, want: `"Services":{"db":`},
		{request: "GET /v1/catalog/node-services/" + lenientID, want: `"Node":"rds"`},
		{request: "GET /v1/health/state/unknown", want: `[]`},
		{request: "PUT /v1/kv/app/db/host", body: "clean", read: "/v1/kv/app//db///host?raw", want: "clean"},
		{request: "PUT /v1/kv/app/db/host", body: "clean", read: "/v1/kv/app//db/?keys", want: `["app/db/host"]`},
		{request: "PUT /v1/kv/app//db", body: "literal", read: "/v1/kv/app//db?raw", want: "literal"},
		{request: "PUT /v1/session/create", body: `{"LockDelay": "90s"}`, read: "/v1/session/list", want: `"LockDelay":60000000000`},
		{request: "PUT /v1/session/create", body: `{"Checks": ["service:db"]}`, read: "/v1/session/list", want: `"NodeChecks":["serfHealth","service:db"]`},
		{request: "PUT /v1/session/create", body: `{"Checks": ["service:db"], "NodeChecks": []}`, read: "/v1/session/list", want: `"NodeChecks":["service:db"]`},
		{request: "PUT /v1/session/create", body: `{"Checks": ["service:db"], "Node": "rds"}`, read: "/v1/session/list", want: `"NodeChecks":["service:db"]`},
		{request: "PUT /v1/session/create", body: `{"Checks": []}`, read: "/v1/session/list", want: `"NodeChecks":[]`},
		{request: "PUT /v1/txn", body: deleteOnGone, want: `"Errors":null`},
		{request: "PUT /v1/txn", body: deleteOnGone, want: `doesn't exist`, level: 3},
		{request: "POST /v1/query", body: noTemplate, read: "/v1/query", want: `"Template":{"Type":"","Regexp":"","RemoveEmptyTags":true}`},
		{request: "POST /v1/query", body: noTemplate, read: "/v1/query", want: `"RemoveEmptyTags":false`, level: 3},
		{request: "PUT /v1/catalog/register", body: `{"Node": "rds", "ID": "5` + lenientID[1:] + `", "Address": "10.0.0.3"}`, read: "/v1/catalog/node/5" + lenientID[1:], want: `"Services":{"db":`},
		{
			request: "PUT /v1/catalog/register", body: `{"Node": "rds", "SkipNodeUpdate": true, "Check": {"Name": "both", "Definition": {"HTTP": "http://a/", "TCP": "a:1"}}}`,
			read: "/v1/health/node/rds", want: `"Definition":{"HTTP":"http://a/","Interval":"30s"}`,
		},
	} {
		if c.level == 0 {
			c.level = catalog.Level
		}
		f := lenientFixture(t, c.level)
		method, path, _ := strings.Cut(c.request, " ")
		got := f.do(method, path, c.body).body
		if c.read != "" {
			got = f.get(c.read)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s %s at level %d: %s, want %s", c.request, c.body, c.level, got, c.want)
		}
	}
}

func TestServicesIndexFollowsInstances(t *testing.T) {
	f := lenientFixture(t, catalog.Level)
	for _, c := range []struct {
		change string
		moves  bool
	}{
		{`"Service": {"Service": "db", "Port": 1}`, true},
		{`"Service": {"Service": "db", "Port": 1, "Address": "10.0.0.9"}`, true},
		{`"Service": {"Service": "db", "Port": 1, "Address": "10.0.0.9", "Meta": {"a": "b"}}`, true},
		{`"Check": {"CheckID": "service:db", "ServiceID": "db", "Status": "critical"}`, false},
	} {
		before := f.do("GET", "/v1/catalog/services", "").index()
		f.put("/v1/catalog/register", `{"Node": "rds", "SkipNodeUpdate": true, `+c.change+`}`)
		if after := f.do("GET", "/v1/catalog/services", "").index(); (after != before) != c.moves {
			t.Errorf("%s: the index went from %s to %s", c.change, before, after)
		}
	}
}

func TestQueryWithGivenID(t *testing.T) {
	a := newACLFixture(t).populate()
	for _, c := range []struct {
		who, id string
		status  int
	}{{"nobody", lenientID, 403}, {"manager", "db", 400}, {"manager", lenientID, 200}, {"manager", lenientID, 500}} {
		if r := a.as(c.who, "POST", "/v1/query?id="+c.id, `{"Service": {"Service": "db"}}`); r.status != c.status || r.status == 200 && !strings.Contains(r.body, c.id) {
			t.Errorf("%s creates %s: %d %s, want %d", c.who, c.id, r.status, r.body, c.status)
		}
	}
}
