package acl

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
)

// Clients send back what they have read.
func TestDecodeBody(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", `key_prefix "" { policy = "read" }`, "dc1")
	r := l.role(2, "r", Grants{Policies: []Link{p}, NodeIdentities: []NodeIdentity{{"n", "dc1"}}})
	l.token(3, Token{ExpirationTTL: time.Hour, Roles: []Link{r}, Grants: Grants{
		TemplatedPolicies: []TemplatedPolicy{{TemplateName: TemplateService, TemplateVariables: &TemplateVariables{"web"}}},
	}})
	token, _ := l.Token(id(3))
	policy, _ := l.Policy(p.ID)
	policy.rules = nil
	role, _ := l.Role(r.ID)
	for _, c := range []struct{ sent, into any }{{&token, new(Token)}, {&policy, new(Policy)}, {&role, new(Role)}} {
		body, err := json.Marshal(c.sent)
		if err != nil {
			t.Fatal(err)
		}
		if err := DecodeBody(body, c.into); err != nil || !reflect.DeepEqual(c.into, c.sent) {
			t.Errorf("%v\ngot  %+v\nwant %+v", err, c.into, c.sent)
		}
	}
}

func TestDecodeBodyFaults(t *testing.T) {
	for _, c := range []struct {
		body string
		into any
		want string // empty: accepted
	}{
		{`{"policies": [{"name": "a"}], "expirationttl": "1h"}`, new(Token), ""},
		{`{"Namespace": "default", "Partition": "", "AuthMethod": "", "Legacy": false, "TemplatedPolicies": [{"TemplateID": "x"}]}`, new(Token), ""},
		{`{"Polices": []}`, new(Token), `Token decoding failed: 1:2: Polices: unknown key, did you mean "Policies"?`},
		{`{"SecretHash": "x"}`, new(Token), `Token decoding failed: 1:2: SecretHash: unknown key`},
		{`{"Namespace": "team"}`, new(Policy), `Policy decoding failed: 1:2: Namespace: muster has none, leave it out`},
		{`{"AuthMethod": "jwt"}`, new(Role), `Role decoding failed: 1:2: AuthMethod: cannot be set for this object`},
		{`{"Config": {"OIDCLogoutURL": "", "OIDCPostLogoutRedirectURIs": null, "KeyOfALaterClient": false}}`, new(AuthMethod), ""},
		{`{"Config": {"OIDCLogoutURL": "x"}}`, new(AuthMethod), `AuthMethod decoding failed: 1:13: Config.OIDCLogoutURL: cannot be set for this object`},
		{`{"Config": {"KeyOfALaterClient": true}}`, new(AuthMethod), `AuthMethod decoding failed: 1:13: Config.KeyOfALaterClient: unknown key`},
		{`{"ExpirationTime": "tomorrow"}`, new(Token), `Token decoding failed: 1:20: ExpirationTime: "tomorrow" is not a time, write it as "2026-01-02T15:04:05Z"`},
		{`{"Hash": "%"}`, new(Role), `Role decoding failed: 1:10: Hash: is not base64`},
		{`[]`, new(Role), `Role decoding failed: 1:1: wants an object, has a list`},
		{strings.Repeat(" ", MaxBody+1), new(Role), `Role decoding failed: the body has 589825 bytes, the limit is 589824`},
	} {
		got := ""
		if err := DecodeBody([]byte(c.body), c.into); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}
