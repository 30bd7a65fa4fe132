package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/zonekeys"
)

// A writeRequest is a request that changes something, with a name for its test.
type writeRequest struct{ name, method, path, body string }

// writesThatReadTheState returns the requests whose command or response depends on what the state holds.
func writesThatReadTheState(t *testing.T) []writeRequest {
	key, _ := fakeSigner{}.NewKey()
	zoneKeys, err := json.Marshal(zonekeys.New(key, time.Hour, time.Time{}))
	if err != nil {
		t.Fatal(err)
	}

	return []writeRequest{
		{"delete records", "DELETE", "/v1/dns/records?name=a.dhcp", ""},
		{"delete records with stale", "DELETE", "/v1/dns/records?name=a.dhcp&stale", ""},
		{"create a key", "PUT", "/v1/dns/key/dhcp", `{"Names":["*.dhcp"]}`},
		{"delete a key", "DELETE", "/v1/dns/key/dhcp", ""},
		{"stop signing", "PUT", "/v1/operator/dnssec", `{"Action":"disable"}`},
		{"import zone keys", "PUT", "/v1/operator/dnssec/keys", string(zoneKeys)},
		{"set a hold", "PUT", "/v1/holds", `{"Selection":{"Zone":"a"}}`},
		{"preview a hold", "PUT", "/v1/holds", `{"Selection":{"Zone":"a"},"DryRun":true}`},
		{"lift a hold", "PUT", "/v1/holds/lift", `{"Zone":"a"}`},
		{"stop failover", "PUT", "/v1/operator/datacenter/maintenance?name=us&enable=true", ""},
		{"remove a datacenter", "DELETE", "/v1/operator/datacenter?name=us", ""},
		{"invite a host", "POST", "/v1/operator/enrolment/invitations", "{}"},
		{"revoke an invitation", "DELETE", "/v1/operator/enrolment/invitation/a", ""},
		{"revoke a host", "DELETE", "/v1/operator/enrolment/host/web1", ""},
		{"revoke a datacenter", "DELETE", "/v1/operator/enrolment/datacenter/us", ""},
		{"import a CA", "PUT", "/v1/operator/enrolment/ca", "{}"},
		{"replace the CA", "POST", "/v1/operator/enrolment/ca/replace", ""},
	}
}

// newLaggingServer returns a server whose reads fail with an error, and whose neighbour echoes what it is sent.
func newLaggingServer(t *testing.T, readError error) *fixture {
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.Zones = fakeSigner{}
		d.ToCurrentServer = http.HandlerFunc(echoRequest)
	})
	f.reachLevel()
	f.consensus.fail(readError)
	return f
}

func TestServerThatIsBehindForwardsWritesThatReadTheState(t *testing.T) {
	for _, w := range writesThatReadTheState(t) {
		t.Run(w.name, func(t *testing.T) {
			f := newLaggingServer(t, errBehind)

			r := f.do(w.method, w.path, w.body)

			if want := w.method + " " + w.path + " step=3 token= body=" + w.body; r.body != want {
				t.Errorf("got %d %s, want the response of another server: %s", r.status, r.body, want)
			}
			if n := f.consensus.applied(); n != 0 {
				t.Errorf("the server submitted %d commands from its old state, want none", n)
			}
		})
	}
}

func TestWritesThatReadTheStateFailWithoutALeader(t *testing.T) {
	for _, w := range writesThatReadTheState(t) {
		t.Run(w.name, func(t *testing.T) {
			f := newLaggingServer(t, catalog.Errorf(catalog.Unavailable, "no leader"))

			r := f.do(w.method, w.path, w.body)

			const want = "nothing was written: no leader"
			if r.status != http.StatusInternalServerError || !strings.Contains(r.body, want) {
				t.Errorf("got %d %s, want 500 %s", r.status, r.body, want)
			}
		})
	}
}

// stalledFollower is a server whose writes the leader commits, but which never applies them itself.
type stalledFollower struct{ Consensus }

func (stalledFollower) Apply(context.Context, command.Command) (command.Result, error) {
	return command.Result{OK: true}, nil
}

func TestKeyIsShownAsWrittenBeforeAFollowerHasIt(t *testing.T) {
	for _, c := range []struct {
		name, path, body string
		algorithm        string
		secretBytes      int
	}{
		{"a new key has its secret", "/v1/dns/key/new", `{"Names":["*.lan"]}`, "hmac-sha256", 32},
		{"a changed key keeps its algorithm", "/v1/dns/key/old?update=true", `{"Names":["*.lan"]}`, "hmac-sha512", 0},
		{"a new algorithm is shown", "/v1/dns/key/old?update=true", `{"Names":["*.lan"],"Algorithm":"hmac-sha256"}`, "hmac-sha256", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, func(_ *Config, d *Deps) { d.Consensus = stalledFollower{d.Consensus} })
			old := dynamic.Key{Name: "old", Algorithm: "hmac-sha512", Secret: make([]byte, 64), Names: []string{"*.dhcp"}}
			for _, cmd := range []command.Command{
				&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
				&command.SetTSIGKey{Key: old},
			} {
				if _, err := f.consensus.Apply(t.Context(), cmd); err != nil {
					t.Fatal(err)
				}
			}

			r := f.do("PUT", c.path, c.body)

			var got api.DNSKey
			if err := json.Unmarshal([]byte(r.body), &got); err != nil {
				t.Fatalf("got %d %s, want a key", r.status, r.body)
			}
			if !slices.Equal(got.Names, []string{"*.lan"}) || got.Algorithm != c.algorithm || len(got.Secret) != c.secretBytes {
				t.Errorf("got %s, want the names *.lan, %s and a secret of %d bytes", r.body, c.algorithm, c.secretBytes)
			}
		})
	}
}
