package rpc

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/certs"
	"muster/consensus/transport"
)

// matrixTokens are the rules of tokens, by secret.
var matrixTokens = map[string]string{
	"service":  `service "web" { policy = "write" }`,
	"node":     `node "n1" { policy = "write" }`,
	"stranger": `node "n2" { policy = "write" }`,
	"app":      `key_prefix "app/" { policy = "write" } session "n1" { policy = "write" } event "deploy" { policy = "write" } query "q" { policy = "write" }`,
	"operator": `operator = "write"`,
	"root": `key_prefix "" { policy = "write" } node_prefix "" { policy = "write" } service_prefix "" { policy = "write" }
		session_prefix "" { policy = "write" } event_prefix "" { policy = "write" } query_prefix "" { policy = "write" } acl = "write" operator = "write"`,
}

const queryID = "10000000-0000-4000-8000-000000000001"

// credential is what a caller shows, and to which kind of server.
type credential struct {
	acls  string // the server's mode
	tls   string // "": none; "strict": all three verify keys; "loose": without verify_server_hostname
	cert  string // a role, or "dc2" for a server of another datacenter
	token string
}

// port is a real server port in front of a member that counts commands and applies none.
type port struct {
	*node
	t       *testing.T
	client  *http.Client
	token   string
	applied atomic.Int64
	commits atomic.Bool // apply commands after all
}

func (p *port) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	p.applied.Add(1)
	if p.commits.Load() {
		return p.node.Apply(ctx, c)
	}
	return command.Result{OK: true}, nil
}

// openPort starts a server with the node n1, which has the service web, and returns it with a client that shows a credential.
func openPort(t *testing.T, c credential) *port {
	p := &port{node: newCluster(t, 1).nodes[0], t: t, token: c.token}
	for _, row := range []command.Command{
		&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
		&command.Register{
			Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web", Name: "web"},
			Checks: []*catalog.Check{{ID: "up", ServiceID: "web", Status: catalog.Passing}},
		},
		&command.CreateSession{Session: catalog.Session{ID: queryID, Node: "n1", Behavior: "release"}},
		&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID, Name: "q", Service: catalog.ServiceQuery{Service: "web"}}},
		set("app/a"), set("vault/core"),
	} {
		if _, err := p.append(row); err != nil {
			t.Fatalf("%T: %v", row, err)
		}
	}
	listening, dialing := transport.Config{Addr: "127.0.0.1:0"}, transport.Config{}
	if c.tls != "" {
		issue := authority(t, c.tls == "strict")
		listening.TLS, dialing.TLS = issue("server"), issue(c.cert)
	}
	mux, err := transport.Listen(listening)
	if err != nil {
		t.Fatal(err)
	}
	server := NewServer(ServerConfig{
		Listener: mux.Layer(transport.ProtoRPC), Address: p.addr, Member: p, State: func() *state.State { return p.state },
		Datacenter: "dc1", Feed: p.feed, Access: p.access(acl.ParseMode(c.acls)),
		Leave: func(context.Context, string, LeaveStep) error { return nil },
		DNS:   func(_ context.Context, m Message) ([]byte, error) { return []byte(m.Client.String()), nil },
	})
	server.Start()
	mux.Start()
	dialer := transport.NewDialer(dialing)
	p.client = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "", mux.Addr().String())
	}}}
	t.Cleanup(func() { dialer.Close(); server.Close(); mux.Close() })
	return p
}

// authority returns a function that issues certificates of a new CA.
func authority(t *testing.T, hostnames bool) func(kind string) *certs.Store {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	caFile, caKey := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "ca-key.pem")
	made, err := certs.NewAuthority(certs.AuthorityOptions{Lifetime: 2 * time.Hour})
	must(err)
	must(made.Save(caFile, caKey))
	ca, err := certs.ReadAuthority(caFile, caKey)
	must(err)
	return func(kind string) *certs.Store {
		o := certs.IssueOptions{Role: certs.Role(kind), Datacenter: "dc1", Domain: "consul", Lifetime: time.Hour}
		if kind == "dc2" {
			o.Role, o.Datacenter = certs.RoleServer, kind
		}
		made, err := ca.Issue(o)
		must(err)
		dir := t.TempDir()
		cfg := certs.Config{
			CAFile: caFile, CertFile: filepath.Join(dir, "own.pem"), KeyFile: filepath.Join(dir, "own-key.pem"),
			VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: hostnames, Datacenter: "dc1", Domain: "consul",
		}
		must(made.Save(cfg.CertFile, cfg.KeyFile))
		store, err := certs.New(cfg)
		must(err)
		return store
	}
}

// access resolves matrixTokens.
func (p *port) access(mode acl.Mode) *Access {
	if !mode.Enabled {
		return nil
	}
	a := &Access{Mode: mode, NodeName: func(string) string { return "n1" }}
	a.Judge = func(ctx context.Context, _ string, may func(*state.Snapshot, acl.Caller) error) error {
		secret, _ := acl.SecretIn(ctx)
		text, known := matrixTokens[secret]
		rules, err := acl.ParseRules(text)
		if err != nil {
			return err
		}
		err = acl.ErrNotFound
		if known || secret == "" {
			err = may(p.state.Snapshot(), acl.Caller{AccessorID: secret, Authorizer: acl.Compile(mode.Config().Fallback(), rules)})
		}
		if r, refused := acl.RefusalOf(err, mode.ReportOnly); refused && r.Reported {
			return nil
		} else if refused {
			return catalog.Errorf(catalog.Denied, "%w", err)
		}
		return err
	}
	a.Permit = func(ctx context.Context, c command.Command) error {
		return a.Judge(ctx, "write", func(s *state.Snapshot, who acl.Caller) error { return state.Authorize(c, s, who) })
	}
	return a
}

// call sends one request. A feed is a reply without an error if it opens.
func (p *port) call(method, target string, body []byte) reply {
	p.t.Helper()
	req, err := http.NewRequestWithContext(within(p.t), method, "http://server"+target, bytes.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	req.Header.Set(tokenHeader, p.token)
	resp, err := p.client.Do(req)
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusForbidden:
		return refuse(catalog.Errorf(catalog.Denied, "%w", refusalOf(resp)))
	case resp.StatusCode != http.StatusOK:
		text, _ := io.ReadAll(resp.Body)
		p.t.Fatalf("%s: %s %s", target, resp.Status, text)
	case strings.HasPrefix(target, pathFeed):
		return reply{}
	}
	r, err := decodeReply(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return r
}

func (p *port) send(c command.Command) reply {
	p.t.Helper()
	return p.call(http.MethodPost, pathApply, []byte(encoded(p.t, c)))
}
