package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/zonekeys"
)

// fakeExplainer echoes the question, or fails.
type fakeExplainer struct{ failure error }

func (f *fakeExplainer) Explain(name, qtype string, tcp bool) (api.Explanation, error) {
	return api.Explanation{Name: name, Type: qtype, TCP: tcp, Rcode: "NOERROR"}, f.failure
}

func (*fakeExplainer) Exceptions() api.DNSExceptions { return api.DNSExceptions{} }

// Flush returns the length of the name.
func (f *fakeExplainer) Flush(name string) (int, error) { return len(name), f.failure }

func TestFlush(t *testing.T) {
	f, _ := explainFixture(t)
	for query, want := range map[string]string{
		"":                  `200 {"Flushed":1}`,
		"name=corp.example": `200 {"Flushed":12}`,
		"name=":             "400 name: is empty; leave it out to flush all names",
		"name=a%00b":        "400 name: contains a control character",
		"dc=dc2":            "400 dc: an agent flushes its own cache only; ask one of that datacenter",
	} {
		if r := f.do("PUT", "/v1/dns/flush?"+query, ""); fmt.Sprint(r.status, " ", r.body) != want {
			t.Errorf("%s: %d %s, want %s", query, r.status, r.body, want)
		}
	}
	if r := newFixture(t, nil).do("PUT", "/v1/dns/flush", ""); r.status != 404 || r.body != "DNS is off on this agent" {
		t.Errorf("with DNS off: %d %s", r.status, r.body)
	}
}

// cachingExplainer explains every name as forwarded and cached.
type cachingExplainer struct{ webExplainer }

func (cachingExplainer) Explain(string, string, bool) (api.Explanation, error) {
	cached := []api.CachedAnswer{{Answer: []string{"192.0.2.1"}}}
	f := &api.ExplainedForwarding{Domain: "secret.", Recursors: []api.ExplainedRecursor{{Address: "secret:53"}}, Missing: []string{"secret"}, Cached: cached}
	return api.Explanation{Recursors: []string{"secret"}, Forwarding: f, Agent: api.ExplainedAgent{Node: "n1"}}, nil
}

// TestCachedNamesNeedPermission checks that only readers of the agent learn what its clients have looked up.
func TestCachedNamesNeedPermission(t *testing.T) {
	g := newACLAgent(t, func(_ *Config, d *Deps) { d.DNS = cachingExplainer{} })
	for who, sees := range map[string]bool{"": false, "service": false, "node": true, "reads": true} {
		r := g.as(who, "GET", "/v1/dns/explain?name=example.com", "")
		if r.status != 200 || strings.Contains(r.body, "192.0.2.1") != sees || strings.Contains(r.body, "secret") != sees || strings.Contains(r.body, "lacks agent:read") == sees {
			t.Errorf("%q: %d %s", who, r.status, r.body)
		}
	}
}

func explainFixture(t *testing.T) (*fixture, *fakeExplainer) {
	e := &fakeExplainer{}
	return newFixture(t, func(_ *Config, d *Deps) { d.DNS = e }), e
}

func TestExplain(t *testing.T) {
	f, _ := explainFixture(t)
	for query, want := range map[string]string{
		"name=web.service.consul":                        `{"Name":"web.service.consul","Type":"A","TCP":false,`,
		"name=_a._b&type=srv&tcp":                        `{"Name":"_a._b","Type":"srv","TCP":true,`,
		"name=a&tcp=false&dc=DC1":                        `{"Name":"a","Type":"A","TCP":false,`,
		`name=a%20b%5C.c%C3%BC&type=TYPE65280&tcp=1`:     `{"Name":"a b\\.cü","Type":"TYPE65280","TCP":true,`,
		"name=first&name=second&type=A&type=MX&stale&x=": `{"Name":"first","Type":"A","TCP":false,`,
	} {
		r := f.do("GET", "/v1/dns/explain?"+query, "")
		if r.status != 200 || !strings.HasPrefix(r.body, want) || r.header.Get("Content-Type") != "application/json" {
			t.Errorf("%s: %d %s, want %s", query, r.status, r.body, want)
		}
	}
}

func TestExplainBadRequests(t *testing.T) {
	f, e := explainFixture(t)
	for _, c := range []struct {
		method, query string
		failure       error
		status        int
		line          string
	}{
		{"GET", "", nil, 400, "name: say which name, such as name=web.service.consul"},
		{"GET", "name=&type=A", nil, 400, "name: say which name, such as name=web.service.consul"},
		{"GET", "name=a%00b", nil, 400, "name: contains a control character"},
		{"GET", "name=a%0ab", nil, 400, "name: contains a control character"},
		{"GET", "name=a&tcp=maybe", nil, 400, `tcp: "maybe" is neither true nor false`},
		{"GET", "name=a&dc=dc2", nil, 400, "dc: an agent explains its own answers only; ask one of that datacenter"},
		{"GET", "name=%zz", nil, 400, "the query string is malformed"},
		{"GET", "name=a..b", catalog.Errorf(catalog.Invalid, "no name"), 400, "no name"},
		{"GET", "name=a", errors.New("secret"), 500, endpoint.InternalErrorText},
		{"PUT", "name=a", nil, 405, `method "PUT" is not allowed here, only GET, HEAD`},
	} {
		e.failure = c.failure
		if r := f.do(c.method, "/v1/dns/explain?"+c.query, ""); r.status != c.status || r.body != c.line {
			t.Errorf("%s %s: %d %s, want %d %s", c.method, c.query, r.status, r.body, c.status, c.line)
		}
	}
	off := newFixture(t, nil)
	if r := off.do("GET", "/v1/dns/explain?name=a", ""); r.status != 404 || r.body != "DNS is off on this agent" {
		t.Errorf("with DNS off: %d %s", r.status, r.body)
	}
}

func TestDNSKeysAndRecords(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.RecordText = func(r *dynamic.Record) (string, string) { return "A", fmt.Sprint(r.Data) }
	})
	apply := func(c command.Command) {
		t.Helper()
		if _, err := f.consensus.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	if r := f.do("PUT", "/v1/dns/key/dhcp", `{"Names": ["*.dhcp"]}`); r.status != 500 || !strings.Contains(r.body, "newer version") {
		t.Errorf("before all servers know keys: %d %s", r.status, r.body)
	}
	apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	var made api.DNSKey
	if r := f.do("PUT", "/v1/dns/key/DHCP", `{"Names": ["*.dhcp"], "Lifetime": "24h"}`); json.Unmarshal([]byte(r.body), &made) != nil || made.Name != "dhcp" || len(made.Secret) != 32 || made.Lifetime != "24h0m0s" {
		t.Errorf("%d %s", r.status, r.body)
	}
	for _, host := range []string{"a.dhcp", "b.dhcp"} {
		name, err := dynamic.ParseName(host)
		if err != nil {
			t.Fatal(err)
		}
		snap := f.state.Snapshot()
		apply(&command.ChangeRecords{Key: "dhcp", KeyIndex: snap.TSIGKey("dhcp").ModifyIndex, Basis: snap.RecordsIndex(), Put: []dynamic.Record{
			{ID: dynamic.ID{Owner: name, Type: 1, Data: []byte{10, 0, 0, 1}}, TTL: 60, Key: "dhcp", Written: time.Unix(0, 0).UTC()},
		}})
	}
	for _, tt := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"PUT", "/v1/dns/key/dhcp", `{"Names": ["*"]}`, 409, `there is a key "dhcp" already`},
		{"PUT", "/v1/dns/key/x", `{"Names": ["*.dhcp.consul."]}`, 400, "write names relative to the domain"},
		{"PUT", "/v1/dns/key/x", `{}`, 400, "Names: the key may write no names"},
		{"PUT", "/v1/dns/key/x", `{"Names": ["*"], "Lifetime": "soon"}`, 400, `Lifetime: "soon" is not a duration`},
		{"PUT", "/v1/dns/key/dhcp?update=true", `{"Names": ["*.dhcp", "*.lan"]}`, 200, `"Records":2`},
		{"GET", "/v1/dns/keys", "", 200, `"Names":["*.dhcp","*.lan"]`},
		{"GET", "/v1/dns/records?name=a.dhcp", "", 200, `[{"Name":"a.dhcp","Type":"A","TTL":60,"Data":"[10 0 0 1]","Key":"dhcp","Written":"1970-01-01T00:00:00Z"`},
		{"GET", "/v1/dns/records?name=*.dhcp&type=TXT", "", 200, "[]"},
		{"DELETE", "/v1/dns/records", "", 400, "say which records"},
		{"DELETE", "/v1/dns/records?name=*.", "", 400, "a label has 1 to 63 octets"},
		{"GET", "/v1/dns/records?name=*.@", "", 200, `"Name":"b.dhcp"`},
		{"DELETE", "/v1/dns/records?name=a.dhcp", "", 200, `{"Records":1}`},
		{"DELETE", "/v1/dns/key/dhcp", "", 200, `{"Records":1}`},
		{"DELETE", "/v1/dns/records?key=dhcp", "", 200, `{"Records":1}`},
	} {
		r := f.do(tt.method, tt.path, tt.body)
		if r.status != tt.status || !strings.Contains(r.body, tt.want) {
			t.Errorf("%s %s: %d %s, want %d %s", tt.method, tt.path, r.status, r.body, tt.status, tt.want)
		}
		if strings.Contains(r.body, "Secret") {
			t.Errorf("%s %s reveals a secret: %s", tt.method, tt.path, r.body)
		}
	}
}

// fakeSigner makes keys of the right size, each with another tag.
type fakeSigner struct{ nonSigners []string }

var fakeKeys atomic.Uint32 // how many keys fakeSigner has made

// fakeKey returns a key whose public part starts with these bytes.
func fakeKey(start ...byte) zonekeys.Key {
	public := make([]byte, 64)
	copy(public, start)
	return zonekeys.Key{Public: public, Private: []byte{1}}
}

func (fakeSigner) NewKey() (zonekeys.Key, error) { return fakeKey(byte(fakeKeys.Add(1))), nil }

func (fakeSigner) Anchors(*zonekeys.Set) ([]api.DNSSECZone, error) { return nil, nil }
func (s fakeSigner) NonSigners() []string                          { return s.nonSigners }

// listedSigner returns the keys of a list, in order.
type listedSigner struct {
	fakeSigner
	keys []zonekeys.Key
}

func (s *listedSigner) NewKey() (key zonekeys.Key, err error) {
	key, s.keys = s.keys[0], s.keys[1:]
	return key, nil
}

func TestRolloverTakesAKeyWithAnotherTag(t *testing.T) {
	active, usable := fakeKey(1, 0), fakeKey(2, 0)
	for name, unusable := range map[string]zonekeys.Key{
		"the same tag":                   fakeKey(0, 0, 1, 0),
		"the active key's, once revoked": fakeKey(1, 128),
		"once revoked, the active key's": fakeKey(0, 128),
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, func(_ *Config, d *Deps) { d.Zones = &listedSigner{keys: []zonekeys.Key{active, unusable, usable}} })
			f.reachLevel()

			f.do("PUT", "/v1/operator/dnssec", `{"Action": "enable"}`)
			f.do("PUT", "/v1/operator/dnssec", `{"Action": "roll"}`)

			if got := f.state.Snapshot().ZoneKeySet().Find(zonekeys.Coming).Tag(); got != usable.Tag() {
				t.Errorf("the coming key has the tag %d, want %d", got, usable.Tag())
			}
		})
	}
}

func TestImportRefusesAKeyThatCannotSign(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) { d.Zones = fakeSigner{} })
	f.reachLevel()
	keys, err := json.Marshal(zonekeys.New(fakeKey(0xff, 0xff, 0xfb, 0xf2), time.Hour, time.Time{}))
	if err != nil {
		t.Fatal(err)
	}

	r := f.do("PUT", "/v1/operator/dnssec/keys", string(keys))

	if want := "the active key has the tag 0"; r.status != 400 || !strings.Contains(r.body, want) {
		t.Errorf("got %d %s, want 400 %s", r.status, r.body, want)
	}
}

func TestRolloverIsDatedByTheCommonTime(t *testing.T) {
	const behind = 40 * 24 * time.Hour
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.Zones = fakeSigner{}
		d.ClockCorrection = func() time.Duration { return behind }
	})
	f.reachLevel()

	earliest := time.Now().Add(behind - time.Second)
	f.do("PUT", "/v1/operator/dnssec", `{"Action": "enable"}`)
	f.do("PUT", "/v1/operator/dnssec", `{"Action": "roll"}`)

	if since := f.state.Snapshot().ZoneKeySet().Find(zonekeys.Coming).Since; since.Before(earliest) {
		t.Errorf("the hold-down began at %v, want %v or later", since, earliest)
	}
}

func TestSigningCutsOffSecondariesOnlyByForce(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) { d.Zones = fakeSigner{[]string{"192.0.2.53:53", "192.0.2.54:53"}} })
	if _, err := f.consensus.Apply(t.Context(), &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}); err != nil {
		t.Fatal(err)
	}
	key, _ := fakeSigner{}.NewKey()
	keys, err := json.Marshal(zonekeys.New(key, time.Hour, time.Time{}))
	if err != nil {
		t.Fatal(err)
	}
	const enable, named = `{"Action": "enable"}`, "192.0.2.53:53, 192.0.2.54:53"
	for i, step := range []struct {
		path, body string
		status     int
		says       string
	}{
		{"", enable, 409, named},
		{"?force=false", enable, 409, named},
		{"?force=maybe", enable, 400, "neither true nor false"},
		{"/keys", string(keys), 409, named},
		{"?force", enable, 200, ""},
		{"", `{"Action": "roll"}`, 200, ""}, // they are cut off already
		{"/keys", string(keys), 200, ""},
		{"", `{"Action": "disable"}`, 200, ""},
		{"/keys?force", string(keys), 200, ""},
	} {
		if r := f.do("PUT", "/v1/operator/dnssec"+step.path, step.body); r.status != step.status || !strings.Contains(r.body, step.says) {
			t.Fatalf("step %d: %d %s, want %d %s", i, r.status, r.body, step.status, step.says)
		}
	}
}
