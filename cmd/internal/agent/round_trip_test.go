package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"muster/catalog/client"
)

// roundTrip describes an object that a program can read and write. Requests have the form "METHOD PATH BODY". In them,
// {id} stands for the ID that create returns, {object} for the object as it was read, and {agent} for the API's address.
type roundTrip struct {
	name   string
	create string // empty: the object exists
	read   string // a path
	at     string // where the answer has the object, as keys between slashes; "0" is the first of a list
	add    string // members that the API does not print, and that a program must supply
	write  string
}

const (
	fullService = `"Tags": ["a"], "Address": "192.0.2.1", "Port": 80, "Meta": {"k": "v"}, "Weights": {"Passing": 3, "Warning": 2},
		"TaggedAddresses": {"wan": {"Address": "198.51.100.1", "Port": 81}}, "Locality": {"Region": "eu", "Zone": "a"},
		"DNS": {"TTL": "30s", "Priority": 2}, "Guard": {"WhenAllCritical": "all", "SlowStart": "10s"}`
	externalNode = `"Node": "ext", "Address": "192.0.2.2"`
	jwtConfig    = `"Config": {"JWTSupportedAlgs": ["EdDSA"], "ClaimMappings": {"job": "job"},
		"JWTValidationPubKeys": ["-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEAUTpF07LC3kXi4huzvDz42KXZOy3mJf+Zs0Z7flYHFME=\n-----END PUBLIC KEY-----"]}`
)

// Later rows use the objects of earlier ones.
var roundTrips = []roundTrip{
	{
		name: "service of the agent", create: `PUT /v1/agent/service/register {"Name": "plain"}`,
		read: "/v1/agent/service/plain", write: "PUT /v1/agent/service/register {object}",
	},
	{
		name: "service of the agent with all settings", create: `PUT /v1/agent/service/register {"Name": "full", ` + fullService + `}`,
		read: "/v1/agent/services", at: "full", write: "PUT /v1/agent/service/register {object}",
	},
	{
		name: "TTL check", create: `PUT /v1/agent/check/register {"Name": "beat", "TTL": "1h", "ServiceID": "plain"}`,
		read: "/v1/agent/checks", at: "beat", add: `"TTL": "1h"`, write: "PUT /v1/agent/check/register {object}",
	},
	{
		name: "TCP check without a timeout", create: `PUT /v1/agent/check/register {"Name": "port", "TCP": "{agent}", "Interval": "1h"}`,
		read: "/v1/agent/checks", at: "port", add: `"TCP": "{agent}"`, write: "PUT /v1/agent/check/register {object}",
	},
	{
		name: "node", create: `PUT /v1/catalog/register {` + externalNode + `, "NodeMeta": {"k": "v"}, "TaggedAddresses": {"wan": "198.51.100.2"}}`,
		read: "/v1/catalog/node/ext", at: "Node", write: `PUT /v1/txn [{"Node": {"Verb": "cas", "Node": {object}}}]`,
	},
	{
		name: "node in a registration",
		read: "/v1/catalog/node/ext", at: "Node", write: "PUT /v1/catalog/register {object}",
	},
	{
		name: "instance", create: `PUT /v1/catalog/register {` + externalNode + `, "Service": {"Service": "db", ` + fullService + `}}`,
		read: "/v1/catalog/node/ext", at: "Services/db", write: `PUT /v1/catalog/register {` + externalNode + `, "Service": {object}}`,
	},
	{
		name: "instance in a transaction",
		read: "/v1/health/service/db", at: "0/Service", write: `PUT /v1/txn [{"Service": {"Verb": "cas", "Node": "ext", "Service": {object}}}]`,
	},
	{
		name: "check", create: `PUT /v1/catalog/register {` + externalNode + `, "Check": {"Name": "up", "Status": "passing"}}`,
		read: "/v1/health/node/ext", at: "0", write: `PUT /v1/catalog/register {` + externalNode + `, "Check": {object}}`,
	},
	{
		name: "check in a transaction",
		read: "/v1/health/node/ext", at: "0", write: `PUT /v1/txn [{"Check": {"Verb": "set", "Check": {object}}}]`,
	},
	{
		name:   "check with a definition",
		create: `PUT /v1/catalog/register {` + externalNode + `, "Check": {"Name": "probed", "ServiceID": "db", "Definition": {"TCP": "{agent}", "Interval": "1h"}}}`,
		read:   "/v1/health/checks/db", at: "0", write: `PUT /v1/catalog/register {` + externalNode + `, "Check": {object}}`,
	},
	{
		name: "key", create: "PUT /v1/kv/k?flags=7 value",
		read: "/v1/kv/k", at: "0", add: `"Verb": "set"`, write: `PUT /v1/txn [{"KV": {object}}]`,
	},
	{
		name: "session", create: `PUT /v1/session/create {"Name": "s"}`,
		read: "/v1/session/info/{id}", at: "0", write: "PUT /v1/session/create {object}",
	},
	{
		name: "prepared query", create: `POST /v1/query {"Name": "q", "Service": {"Service": "db"}}`,
		read: "/v1/query/{id}", at: "0", write: "PUT /v1/query/{id} {object}",
	},
	{
		name:   "coordinate",
		create: `PUT /v1/coordinate/update {"Node": "ext", "Coord": {"Vec": [0, 0, 0, 0, 0, 0, 0, 0.1], "Error": 1, "Height": 0.001}}`,
		read:   "/v1/coordinate/node/ext", at: "0", write: "PUT /v1/coordinate/update {object}",
	},
	{
		name: "autopilot",
		read: "/v1/operator/autopilot/configuration", write: "PUT /v1/operator/autopilot/configuration {object}",
	},
	{
		name: "hold", create: `PUT /v1/holds {"Selection": {"Service": "later"}, "Reason": "move", "Expires": "1h"}`,
		read: "/v1/holds", at: "0", write: "PUT /v1/holds {object}",
	},
	{
		name: "key for dynamic updates", create: `PUT /v1/dns/key/dhcp {"Names": ["*.dhcp"], "Lifetime": "24h"}`,
		read: "/v1/dns/keys", at: "0", write: "PUT /v1/dns/key/dhcp?update {object}",
	},
	{
		name: "policy", create: `PUT /v1/acl/policy {"Name": "p", "Rules": "acl = \"read\""}`,
		read: "/v1/acl/policy/{id}", write: "PUT /v1/acl/policy/{id} {object}",
	},
	{
		name: "role", create: `PUT /v1/acl/role {"Name": "r", "Policies": [{"Name": "p"}], "ServiceIdentities": [{"ServiceName": "db"}]}`,
		read: "/v1/acl/role/{id}", write: "PUT /v1/acl/role/{id} {object}",
	},
	{
		name: "token", create: `PUT /v1/acl/token {"AccessorID": "` + webToken + `", "Roles": [{"Name": "r"}], "ExpirationTTL": "1h"}`,
		read: "/v1/acl/token/" + webToken, write: "PUT /v1/acl/token/" + webToken + " {object}",
	},
	{
		name: "auth method", create: `PUT /v1/acl/auth-method {"Name": "jobs", "Type": "jwt", "MaxTokenTTL": "1h", ` + jwtConfig + `}`,
		read: "/v1/acl/auth-method/jobs", write: "PUT /v1/acl/auth-method/jobs {object}",
	},
	{
		name: "binding rule", create: `PUT /v1/acl/binding-rule {"AuthMethod": "jobs", "BindType": "service", "BindName": "${value.job}"}`,
		read: "/v1/acl/binding-rule/{id}", write: "PUT /v1/acl/binding-rule/{id} {object}",
	},
}

// Tools such as Ansible read an object, change a member, and send all of it back.
func TestAgentAcceptsWhatItPrints(t *testing.T) {
	scenario(t)
	a := startAgent(t, "", aclFile(`, "tokens": {"initial_management": "`+rootToken+`", "default": "`+rootToken+`"}`))
	a.awaitRoot()
	a.awaitLatestLevel()
	a.shows("/v1/health/node/n1", 200, "serfHealth") // a session needs it

	for _, c := range roundTrips {
		var created struct{ ID string }
		if c.create != "" {
			_ = json.Unmarshal([]byte(a.mustServe(c.create)), &created) // only some answers have an ID
		}
		read := strings.ReplaceAll(c.read, "{id}", created.ID)
		before := a.objectAt(read, c.at)

		object := before
		if c.add != "" {
			object = "{" + c.add + "," + strings.TrimPrefix(before, "{")
		}
		write := strings.NewReplacer("{id}", created.ID, "{object}", object).Replace(c.write)
		if status, answer := a.serve(write); status != 200 {
			t.Errorf("%s: %s is refused: %d %s", c.name, object, status, answer)
			continue
		}

		after := a.objectAt(read, c.at)
		if volatile.ReplaceAllString(after, "") != volatile.ReplaceAllString(before, "") {
			t.Errorf("%s has changed:\nfrom %s\n  to %s", c.name, before, after)
		}
	}
}

// volatile matches the members that a write or a probe changes.
var volatile = regexp.MustCompile(`"(Create|Modify)Index":\d+|"Status":"\w+"|"Output":"(\\.|[^"\\])*"`)

// serve sends "METHOD PATH BODY".
func (a *testAgent) serve(request string) (status int, answer string) {
	a.t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	return a.call(method, path, strings.ReplaceAll(body, "{agent}", a.Agent.http.Addrs()[0].String()))
}

func (a *testAgent) mustServe(request string) string {
	a.t.Helper()
	status, answer := a.serve(request)
	if status != 200 {
		a.t.Fatalf("%s: %d %s", request, status, answer)
	}
	return answer
}

// objectAt returns a part of a path's answer; see roundTrip.at.
func (a *testAgent) objectAt(path, at string) string {
	a.t.Helper()
	part := json.RawMessage(a.mustServe("GET " + path))
	for key := range strings.FieldsFuncSeq(at, func(r rune) bool { return r == '/' }) {
		var list []json.RawMessage
		var members map[string]json.RawMessage
		switch {
		case json.Unmarshal(part, &list) == nil && len(list) > 0:
			part = list[0]
		case json.Unmarshal(part, &members) == nil && members[key] != nil:
			part = members[key]
		default:
			a.t.Fatalf("GET %s: %s has no %q", path, part, key)
		}
	}
	return string(part)
}

// A definition that the Go client sends is complete. What a script has read is not, because the API prints no rules.
func TestWhichRegistrationRemovesATagRule(t *testing.T) {
	scenario(t)
	a := startAgent(t, "", nil)
	a.awaitLatestLevel()
	goClient, err := client.New(client.Config{Addr: a.Agent.http.Addrs()[0].String()})
	if err != nil {
		t.Fatal(err)
	}
	defer goClient.Close()

	const withRule = `{"Name": "db", "TagRules": [{"Tag": "primary", "Lock": "db/leader"}]}`
	for _, c := range []struct {
		name  string
		body  string         // sent as it is
		def   client.Service // sent by the Go client if there is no body
		rules int
		tags  string
	}{
		{name: "what was read", body: `{"ID": "db", "Service": "db", "Tags": ["primary"]}`, rules: 1},
		{name: "an empty list", body: `{"Name": "db", "TagRules": []}`},
		{name: "the client without rules", def: client.Service{Name: "db"}},
		{name: "the client with a fixed tag in its place", def: client.Service{Name: "db", Tags: []string{"primary"}}, tags: "[primary]"},
	} {
		a.mustPut("/v1/agent/service/register", withRule)
		if c.body != "" {
			a.mustPut("/v1/agent/service/register", c.body)
		} else if err := goClient.RegisterService(t.Context(), c.def); err != nil {
			t.Fatal(err)
		}

		got := a.registrar.Instance("db")
		if len(got.TagRules) != c.rules || fmt.Sprint(got.Tags) != cmp.Or(c.tags, "[]") {
			t.Errorf("%s: %d rules and the tags %v, want %d and %s", c.name, len(got.TagRules), got.Tags, c.rules, cmp.Or(c.tags, "none"))
		}
	}
}
