package agent

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/health"
	"muster/cmd/internal/agent/internal/apibackend"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/consensus/certs"
	"muster/consensus/leader"
	"muster/consensus/transport"
	"muster/contrib/testkit/testwait"
)

// testCA issues certificates into its own directory.
type testCA struct {
	t   testing.TB
	dir string
	ca  *certs.Authority
}

func newTestCA(t testing.TB) *testCA {
	t.Helper()
	c := &testCA{t: t, dir: t.TempDir()}
	made, err := certs.NewAuthority(certs.AuthorityOptions{Lifetime: 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	cert, key := c.path("ca.pem"), c.path("ca-key.pem")
	if err := made.Save(cert, key); err != nil {
		t.Fatal(err)
	}
	if c.ca, err = certs.ReadAuthority(cert, key); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *testCA) path(name string) string { return filepath.Join(c.dir, name) }

// issue writes a certificate for a role to NAME.pem and NAME-key.pem, replacing existing files.
func (c *testCA) issue(name string, role certs.Role) { c.issueFor(name, role, time.Hour) }

func (c *testCA) issueFor(name string, role certs.Role, lifetime time.Duration) {
	c.t.Helper()
	made, err := c.ca.Issue(certs.IssueOptions{Role: role, Datacenter: "dc1", Domain: "consul", Lifetime: lifetime})
	if err != nil {
		c.t.Fatal(err)
	}
	for file, text := range map[string][]byte{name + ".pem": made.Cert, name + "-key.pem": made.Key} {
		if err := os.WriteFile(c.path(file), text, 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
}

// files returns the config files of an agent that uses the named certificate.
func (c *testCA) files(name string) map[string]string {
	return map[string]string{"tls.json": fmt.Sprintf(`{"tls": {"internal_rpc": {
		"ca_file": %q, "cert_file": %q, "key_file": %q,
		"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true}}}`,
		c.path("ca.pem"), c.path(name+".pem"), c.path(name+"-key.pem"))}
}

// secureCluster starts three servers and a client, each with a certificate named after it.
func secureCluster(t *virtualT, ca *testCA) *testCluster {
	t.Helper()
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	for _, name := range []string{"s1", "s2", "s3", "c1"} {
		role := certs.RoleServer
		if name[0] == 'c' {
			role = certs.RoleClient
		}
		ca.issue(name, role)
		c.start(setup{name: name, client: name[0] == 'c', expect: 3, dataDir: t.TempDir(), files: ca.files(name)})
	}
	c.awaitStable()
	return c
}

func TestClusterWithTLS(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		c := secureCluster(t, ca)
		c.external("web", "192.0.2.1")
		c.writeKeys("k", 8)
		c.requireKeys("k", 8)

		// Agents without TLS, or with a certificate from another CA, are refused.
		other := newTestCA(t)
		other.issue("x", certs.RoleServer)
		for what, files := range map[string]map[string]string{"plain": nil, "foreign": other.files("x")} {
			a := setup{name: what, client: true, dataDir: t.TempDir(), files: files, join: c.addresses(), tweak: shortHold}.start(t)
			testwait.Equal(t, what+" has met the others", "true", func() string { return fmt.Sprint(a.node.MemberByID(c.by["s1"].node.ID) != nil) })
			if code, body := a.call("PUT", "/v1/kv/from-"+what, "x"); code == 200 {
				t.Errorf("%s wrote: %s", what, body)
			}
			if a.view().Status().Ready || a.lookup("web.service.consul") == "192.0.2.1" {
				t.Errorf("%s has a view: %+v", what, a.view().Status())
			}
			if err := a.Close(); err != nil {
				t.Error(err)
			}
		}
		c.by["c1"].want("GET", "/v1/kv/?keys&separator=-", "", 200, `["k0","k1","k2","k3","k4","k5","k6","k7"]`)
	})
}

// A server with a client certificate cannot join raft.
func TestClientCertificateSpeaksNoRaft(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		c := secureCluster(t, ca)
		ca.issue("s4", certs.RoleClient)
		cfg := setup{name: "s4", expect: 3, dataDir: t.TempDir(), files: ca.files("s4"), join: c.addresses()}
		if _, err := cfg.make(t); err == nil || !strings.Contains(err.Error(), "server.dc1.consul") {
			t.Errorf("started, or refused for another reason: %v", err)
		}
		// A server that does not check its own certificate is refused by the others.
		cfg.files["tls.json"] = strings.ReplaceAll(cfg.files["tls.json"], `"verify_server_hostname": true`, `"verify_server_hostname": false`)
		impostor := cfg.start(t)
		c.await("the leader refuses it", func() error {
			if log := c.leader().log.String(); !strings.Contains(log, "the certificate is not that of server.dc1.consul") {
				return fmt.Errorf("servers are %+v", c.leader().server().replica.Servers())
			}
			return nil
		})
		if impostor.server().replica.LastIndex() > 0 || impostor.node.Ready() {
			t.Errorf("the impostor got a log up to %d", impostor.server().replica.LastIndex())
		}
		mux, err := transport.Listen(impostor.transportConfig(impostor.config(), impostor.node.Self, impostor.addr()+":0"))
		if err != nil {
			t.Fatal(err)
		}
		defer mux.Close()
		c.await("a server refuses it", func() error {
			conn, err := mux.Layer(transport.ProtoRaft).Dial(c.by["s1"].raftAddr().String(), time.Second)
			if err != nil {
				return err
			}
			defer conn.Close()
			if log := c.by["s1"].log.String(); !strings.Contains(log, "it may not speak raft: its certificate is not that of server.dc1.consul") {
				return errors.New(log)
			}
			return nil
		})
		for _, s := range c.leader().server().replica.Servers() {
			if s.ID == impostor.node.ID && s.Voter {
				t.Error("the impostor votes")
			}
		}
		c.writeKeys("k", 4)
	})
}

// All agents reload new certificates, one by one.
func TestCertificatesAreReloaded(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		c := secureCluster(t, ca)
		c.external("web", "192.0.2.1")
		q := newQueryLoad(t, "web.service.consul")
		q.begin(c.running()...)
		for _, a := range c.running() {
			role := certs.RoleServer
			if a.client {
				role = certs.RoleClient
			}
			before := serial(t, ca.path(a.name+".pem"))
			ca.issue(a.name, role)
			if serial(t, ca.path(a.name+".pem")) == before {
				t.Fatal("the same certificate")
			}
			if changed, err := a.Reload(); err != nil || !strings.Contains(changed, "certificates") {
				t.Errorf("%s: %q %v", a.name, changed, err)
			}
		}
		// A broken file is refused, and changes nothing.
		broken := c.by["s2"]
		if err := os.WriteFile(ca.path("s2.pem"), []byte("nonsense"), 0o600); err != nil {
			t.Fatal(err)
		}
		if changed, err := broken.Reload(); err == nil {
			t.Errorf("reloaded nonsense: %q", changed)
		}
		// Server certificates name one domain and one datacenter. A reload refuses another domain on servers and clients,
		// and another datacenter because the server would not start again.
		for _, tc := range []struct{ name, file, want string }{
			{"s1", `{"domain": "other"}`, "server.dc1.other"},
			{"c1", `{"domain": "other"}`, "because of verify_server_hostname"},
			{"s3", `{"datacenter": "dc2"}`, "would not start again with this configuration: tls of the server port: "},
		} {
			c.by[tc.name].write("names.json", tc.file)
			if changed, err := c.by[tc.name].Reload(); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%s takes %s: %q, %v", tc.name, tc.file, changed, err)
			}
		}
		// New connections use the new certificates.
		q.end(c.by["s3"])
		c.kill(c.by["s3"])
		c.restart(c.by["s3"])
		c.awaitStable()
		c.writeKeys("k", 4)
		c.requireKeys("k", 4)
		q.requireNoFailures()
	})
}

func serial(t testing.TB, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return cert.SerialNumber.String()
}

// A client is left out of the switch to TLS. It is alive in gossip, and announces its failures there.
func TestClientThatReachesNoServer(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		ca.issue("s1", certs.RoleServer)
		ca.issue("c", certs.RoleClient)
		server := c.start(setup{name: "s1", dataDir: t.TempDir(), files: ca.files("s1")})
		var clients [2]*testAgent
		for i := range clients {
			clients[i] = c.start(setup{name: fmt.Sprint("c", i+1), client: true, dataDir: t.TempDir(), files: ca.files("c")})
			clients[i].want("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name": "web", "Tags": ["primary"], "Address": "192.0.2.%d", "Check": {"CheckID": "web", "TTL": "1h", "Status": "passing"}}`, i+1), 200, "")
		}
		forgotten, other := clients[0], clients[1]
		server.resolves("at first", "web.service.consul", "192.0.2.1 192.0.2.2")
		server.shows("/v1/health/node/c1", 200, "serfHealth") // a session needs it
		viaAgent, err := forgotten.selfClient("")
		if err != nil {
			t.Fatal(err)
		}
		id, err := viaAgent.CreateSession(t.Context(), client.Session{})
		if err != nil {
			t.Fatal(err)
		}
		forgotten.want("PUT", "/v1/kv/leader?acquire="+id, "", 200, "true")

		c.kill(forgotten)
		withTLS := forgotten.setup.files
		forgotten.setup.files = nil
		forgotten = c.restartInPlace(forgotten)
		testwait.NoError(t, "the leader knows", func() error {
			if h := server.node.State.Snapshot().Check("c1", catalog.SerfHealth); health.Reports(health.NodeCondition(h)) {
				return fmt.Errorf("%s: %s", h.Status, h.Output)
			}
			return nil
		})
		server.resolves("it stays", "web.service.consul", "192.0.2.1 192.0.2.2")
		server.want("PUT", "/v1/session/destroy/"+id, "", 200, "true")
		server.resolves("it has lost its lock", "primary.web.service.consul", "192.0.2.2")
		members, err := (&apibackend.Agent{Node: server.node}).Members(false)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members {
			if lost, tls := m.Tags[leader.TagNoServer] == "1", m.Tags[cluster.TagTLS] == "1"; lost != (m.Name == "c1") || lost == tls || m.Status != int(api.MemberAlive) {
				t.Errorf("%s is shown as %v with %v", m.Name, m.Status, m.Tags)
			}
		}
		forgotten.want("PUT", "/v1/agent/check/fail/web", "", 200, "")
		server.resolves("its check fails", "web.service.consul", "192.0.2.2")
		server.shows("/v1/dns/explain?name=web", 200, "Its agent announces by gossip that a check of the instance fails")
		server.shows("/metrics", 200, "muster_health_uncommitted_instances 1")
		server.shows("/v1/health/checks/web?filter=Status==critical", 200, "[]")
		forgotten.want("PUT", "/v1/agent/check/pass/web", "", 200, "")
		other.want("PUT", "/v1/agent/check/fail/web", "", 200, "")
		for _, a := range []*testAgent{server, forgotten} {
			a.resolves("the other one fails", "web.service.consul", "192.0.2.1")
		}

		c.kill(forgotten)
		forgotten.setup.files = withTLS
		c.restartInPlace(forgotten)
		other.want("PUT", "/v1/agent/check/pass/web", "", 200, "")
		server.resolves("it reports again", "primary.web.service.consul", "192.0.2.1 192.0.2.2")
	})
}
