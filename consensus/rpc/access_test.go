package rpc

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/certs"
	"muster/consensus/rpc/internal/calls"
	"muster/consensus/transport"
	"muster/contrib/testkit/testwait"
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

// credential is what a caller presents, and how the server is configured.
type credential struct {
	acls  string // the server's mode
	tls   string // "": none; "strict": all three verify keys; "loose": without verify_server_hostname
	cert  string // a role, or "dc2" for a server of another datacenter
	token string
}

// port is a real server port in front of a member that only counts commands.
type port struct {
	*node
	t       *testing.T
	client  *http.Client
	calls   *callPool
	token   string
	applied atomic.Int64
	commits atomic.Bool // also apply them
}

func (p *port) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	p.applied.Add(1)
	if p.commits.Load() {
		return p.node.Apply(ctx, c)
	}
	return command.Result{OK: true}, nil
}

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
		Listener: mux.Layer(transport.ProtoRPC), Address: p.addr, Member: p, State: p.state,
		Datacenter: "dc1", Feed: p.feed, Access: p.access(acl.ParseMode(c.acls)),
		Peers: idlePeers{},
		DNS:   func(_ context.Context, m Message) ([]byte, error) { return []byte(m.Client.String()), nil },
	})
	server.Start()
	mux.Start()
	dialer := transport.NewDialer(dialing)
	p.client = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "", mux.Addr().String())
	}}}
	conns := newConnPool(func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "", mux.Addr().String())
	})
	p.calls = newCallPool(conns)
	t.Cleanup(func() { conns.close(); p.calls.close(); dialer.Close(); server.Close(); mux.Close() })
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
func (p *port) access(mode acl.Mode) Access {
	if !mode.Enabled {
		return nil
	}
	return matrixAccess{mode, p.state}
}

// matrixAccess knows matrixTokens, and one member.
type matrixAccess struct {
	mode  acl.Mode
	state *state.State
}

func (a matrixAccess) Mode() acl.Mode       { return a.mode }
func (matrixAccess) NodeName(string) string { return "n1" }

func (matrixAccess) Accessor(ctx context.Context) string {
	secret, _ := acl.SecretIn(ctx)
	return secret
}

func (a matrixAccess) Authorize(ctx context.Context, _ string, may func(*state.Snapshot, acl.Caller) error) error {
	secret, _ := acl.SecretIn(ctx)
	text, known := matrixTokens[secret]
	rules, err := acl.ParseRules(text)
	if err != nil {
		return err
	}
	err = acl.ErrNotFound
	if known || secret == "" {
		err = may(a.state.Snapshot(), acl.Caller{AccessorID: secret, Authorizer: acl.Compile(a.mode.Config().Fallback(), rules)})
	}
	if r, refused := acl.RefusalOf(err, a.mode.ReportOnly); refused && r.Reported {
		return nil
	} else if refused {
		return catalog.Errorf(catalog.Denied, "%w", err)
	}
	return err
}

func (a matrixAccess) Permit(ctx context.Context, c command.Command) error {
	return a.Authorize(ctx, "write", func(s *state.Snapshot, who acl.Caller) error { return state.Authorize(c, s, who) })
}

// idlePeers agrees to what other servers ask, and has nothing to tell.
type idlePeers struct{}

func (idlePeers) Promise(string) bool                            { return true }
func (idlePeers) Status() ServerStatus                           { return ServerStatus{} }
func (idlePeers) Leave(context.Context, string, LeaveStep) error { return nil }
func (idlePeers) Timeline(_, _ uint64) ([]byte, error)           { return nil, nil }

// peekAtFeed opens a feed that needs no upgrade of the connection. Its permissions are those of any feed.
var peekAtFeed = fmt.Sprint(pathFeed, "?since=", uint64(peekIndex))

// call sends one request. A feed that opens counts as a reply without an error.
func (p *port) call(method, target string, body []byte) reply {
	p.t.Helper()
	req, err := http.NewRequestWithContext(testwait.Context(p.t), method, "http://server"+target, bytes.NewReader(body))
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
		return refuse(catalog.Errorf(catalog.Denied, "%w", responseError(resp)))
	case resp.StatusCode == http.StatusConflict && target == pathGlobalACL: // admitted, but there are no tokens
		return reply{}
	case resp.StatusCode == http.StatusUpgradeRequired && target == pathCalls:
		return reply{}
	case resp.StatusCode != http.StatusOK:
		text, _ := io.ReadAll(resp.Body)
		p.t.Fatalf("%s: %s %s", target, resp.Status, text)
	case strings.HasPrefix(target, pathFeed), strings.HasPrefix(target, pathTimeline):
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

// sendShort is send as a short call.
func (p *port) sendShort(c command.Command) reply {
	p.t.Helper()
	resp, _, err := p.calls.do(testwait.Context(p.t), "server", calls.Request{
		Method: http.MethodPost, Target: pathApply, Header: http.Header{tokenHeader: {p.token}}, Body: []byte(encoded(p.t, c)),
	})
	if err != nil {
		p.t.Fatal(err)
	}
	r, err := parseReply(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return r
}

// columns are the credentials of the matrix. In a row, a letter admits the credential with that letter, and a dot refuses it.
var columns = []struct {
	letter byte
	credential
}{
	// Default deny, without TLS.
	{'0', credential{acls: "deny"}},
	{'u', credential{acls: "deny", token: "unknown"}},
	{'s', credential{acls: "deny", token: "service"}},
	{'n', credential{acls: "deny", token: "node"}},
	{'x', credential{acls: "deny", token: "stranger"}},
	{'a', credential{acls: "deny", token: "app"}},
	{'o', credential{acls: "deny", token: "operator"}},
	{'m', credential{acls: "deny", token: "root"}},
	// Default deny, with TLS.
	{'L', credential{acls: "deny", tls: "strict", cert: "cli"}},
	{'C', credential{acls: "deny", tls: "strict", cert: "client"}},
	{'N', credential{acls: "deny", tls: "strict", cert: "client", token: "node"}},
	{'M', credential{acls: "deny", tls: "strict", cert: "client", token: "root"}},
	{'D', credential{acls: "deny", tls: "strict", cert: "dc2"}},
	{'S', credential{acls: "deny", tls: "strict", cert: "server"}},
	{'H', credential{acls: "deny", tls: "loose", cert: "cli"}},
	// No token, in the modes that need none.
	{'r', credential{acls: "deny+report"}},
	{'w', credential{acls: "allow"}},
	{'f', credential{acls: "off"}},
	{'F', credential{acls: "off", tls: "strict", cert: "client"}},
}

var routeMatrix = []struct{ admits, target string }{
	{"0usnxaom LCNMDSH rwfF", "/rpc/index?mode=default"},
	{"0usnxaom LCNMDSH rwfF", "/rpc/peers"},
	{"0usnxaom LCNMDSH rwfF", "/rpc/calls"},
	{"0usnxaom .....SH rwf.", "/rpc/promise?founder=x"},
	{"0usnxaom .....SH rwf.", "/rpc/standing"},
	{"0usnxaom .....SH rwf.", "/rpc/leases"},
	{"...n...m .....S. rwf.", "/rpc/leave?id=x&step=raft"},
	{".......m .....S. ..f.", "/rpc/timeline?after=0&through=1"},
	{"...n...m LCNMDSH rwfF", peekAtFeed + "&node=n1&acl=10"},
	{".......m LCNMDSH rwfF", peekAtFeed + "&acl=10"},
	{".......m LCNMDSH rwfF", peekAtFeed},
	{".......m LCNMDSH ..fF", "/rpc/acl"},
	{"...nx..m LCNMDSH rwfF", "/rpc/dns?client=::1"},
	{"...nx..m LCNMDSH rwfF", "/rpc/sign?index=0"},
	{"0usnxaom LCNMDSH rwfF", "/rpc/dns?client=::1&update=1"},
}

const (
	byNode     = "...n...m ..NM... rwfF"
	byService  = "..s....m ...M... rwfF"
	byEither   = "..sn...m ..NM... rwfF"
	byApp      = ".....a.m ...M... rwfF"
	byOperator = "......om ...M... rwfF"
	byLeader   = "......om ....... rwf."
)

var commandMatrix = []struct {
	admits  string
	command command.Command
}{
	{byNode, &command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.2"}}},
	{byService, &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "web", Name: "web"}}},
	{byNode, &command.Deregister{Node: "n1"}},
	{byEither, &command.Deregister{Node: "n1", ServiceID: "web"}},
	{byService, &command.Deregister{Node: "n1", CheckID: "up"}},
	{byService, &command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Service: "web"}}}},
	{byNode, &command.LiftHold{Selection: catalog.Selection{Node: "n1"}}},
	{byEither, &command.SetStatus{Node: "n1", CheckID: "up"}},
	{byEither, &command.Observe{Node: "n1", CheckID: "up", Observer: "n1"}},
	{byNode, &command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{{Node: "n1"}}}},
	{byApp, set("app/a")},
	{byApp, &command.DeleteKey{Key: []byte("app/"), Tree: true}},
	{byApp, txn(command.TxnKV{Verb: "set", Key: []byte("app/a")})},
	{byApp, &command.CreateSession{Session: catalog.Session{Node: "n1"}}},
	{byApp, &command.DestroySession{ID: queryID}},
	{byApp, &command.FireEvent{Name: "deploy"}},
	{byApp, &command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID, Name: "q"}}},
	{byApp, &command.DeletePreparedQuery{ID: queryID}},
	{".......m ...M... ....", &command.ChangeACL{Change: acl.Change{DeleteToken: queryID}}},
	{"........ ....... ....", &command.ChangeACL{Change: acl.Change{DeleteToken: queryID}, Checked: true}},
	{".......m ...M... ....", &command.ChangeLogins{DeleteRule: queryID}},
	{"........ ....... ....", &command.ChangeEnrolment{RevokeHost: "n1"}},
	{"........ ....... ....", &command.CopyACL{}},
	{"........ ....... ....", &command.SetRoom{Bytes: 1}},
	{byService, &command.ForcePrimary{Node: "n1", ID: "web", Tag: "primary"}},
	{byOperator, &command.SetFailover{}},
	{byOperator, &command.LiftBrake{}},
	{byOperator, &command.SetAutopilot{}},
	{byOperator, &command.SetZoneKeys{}},
	{byOperator, &command.SetTSIGKey{}},
	{byOperator, &command.DeleteTSIGKey{}},
	{byOperator, &command.ChangeRecords{}},
	{byOperator, &command.DropRecords{}},
	{byLeader, &command.SetLevel{}},
	{byLeader, &command.SetLineage{}},
	{byLeader, &command.SetDatacenters{}},
	{byLeader, &command.SetZone{}},
	{byLeader, &command.RaiseSerial{}},
	{byLeader, &command.EndDelays{}},
	{byLeader, &command.GrantTag{}},
	{byLeader, &command.AdvanceTransitions{}},
}

func txn(ops ...command.TxnKV) *command.Txn {
	c := &command.Txn{}
	for _, op := range ops {
		c.Ops = append(c.Ops, command.TxnOp{KV: &op})
	}
	return c
}

func batch(parts ...command.Command) *command.Batch { return &command.Batch{Commands: parts} }

// TestMatrix sends every request and every command, bare and wrapped, with every credential.
func TestMatrix(t *testing.T) {
	t.Parallel()
	for i, column := range columns {
		t.Run(fmt.Sprintf("%+v", column.credential), func(t *testing.T) {
			p := openPort(t, column.credential)
			check := func(row, eff string, r reply) (admitted bool) {
				cell := strings.ReplaceAll(row, " ", "")[i]
				if cell != '.' && cell != column.letter {
					t.Fatalf("%s: the row has %c in column %c", eff, cell, column.letter)
				}
				if want := map[bool]catalog.Code{true: catalog.Denied}[cell == '.']; r.Code != want {
					t.Errorf("%s: code %q (%s), want %q", eff, r.Code, r.Text, want)
				}
				return cell != '.'
			}
			for _, row := range routeMatrix {
				check(row.admits, row.target, p.call(routes[routeOf(row.target)].method, row.target, nil))
			}
			for _, row := range commandMatrix {
				for _, c := range []command.Command{row.command, wrapOnce(row.command, 0), batch(row.command), wrapOnce(batch(row.command), 0)} {
					eff, before := fmt.Sprintf("%T%+v in %T", row.command, row.command, c), p.applied.Load()
					if admitted := check(row.admits, eff, p.send(c)); admitted != (p.applied.Load() > before) {
						t.Errorf("%s: reached raft: %v", eff, !admitted)
					}
					check(row.admits, eff+" as a short call", p.sendShort(c))
				}
			}
		})
	}
}

func routeOf(target string) string { return routeName(httptest.NewRequest("GET", target, nil)) }

// TestMatrixIsComplete fails for a route or a kind of command without a row.
func TestMatrixIsComplete(t *testing.T) {
	covered := map[string]bool{pathApply: true, "Batch": true, "Once": true}
	for _, row := range routeMatrix {
		covered[routeOf(row.target)] = true
	}
	for _, row := range commandMatrix {
		covered[reflect.TypeOf(row.command).Elem().Name()] = true
	}
	for name := range routes {
		if !covered[name] {
			t.Errorf("route %s has no row in routeMatrix", name)
		}
	}
	for kind := range 256 {
		if c, err := command.Decode([]byte{1, byte(kind), '{', '}'}); err == nil && !covered[reflect.TypeOf(c).Elem().Name()] {
			t.Errorf("%T has no row in commandMatrix", c)
		}
	}
}

func TestRouteWithoutCallersIsClosed(t *testing.T) {
	if err := NewServer(ServerConfig{}).admit(httptest.NewRequest("GET", "/", nil), callers{}); catalog.CodeOf(err) != catalog.Denied {
		t.Errorf("admitted: %v", err)
	}
}

// The server filters what a transaction returns, and only a transaction that writes reaches raft.
func TestTransactionsAreFiltered(t *testing.T) {
	tree, write := command.TxnKV{Verb: "get-tree"}, command.TxnKV{Verb: "delete", Key: []byte("app/none")}
	for _, tt := range []struct {
		who     credential
		command *command.Txn
		keys    string
		entries int64
	}{
		{credential{acls: "deny"}, txn(tree), "", 0},
		{credential{acls: "deny", tls: "strict", cert: "client"}, txn(tree), "", 0},
		{credential{acls: "deny", token: "app"}, txn(tree), "app/a", 0},
		{credential{acls: "deny", token: "app"}, txn(tree, write), "app/a", 1},
		{credential{acls: "deny", token: "root"}, txn(tree, write), "app/a vault/core", 1},
		{credential{acls: "deny+report"}, txn(tree), "app/a vault/core", 0},
		{credential{acls: "off"}, txn(tree), "app/a vault/core", 0},
	} {
		p := openPort(t, tt.who)
		p.commits.Store(true)
		res, err := p.send(wrapOnce(tt.command, 0)).result()
		rows, errs, _ := res.Txn()
		var keys []string
		for _, row := range rows {
			keys = append(keys, row.KV.Key)
		}
		if got := strings.Join(keys, " "); err != nil || errs != nil || got != tt.keys || res.Omitted() != (len(keys) < 2) || p.applied.Load() != tt.entries {
			t.Errorf("%+v: keys %q, omitted %v, %d entries, %v %v; want %q and %d", tt.who, got, res.Omitted(), p.applied.Load(), err, errs, tt.keys, tt.entries)
		}
	}
}

func TestRepeatedOnceIsFiltered(t *testing.T) {
	p := openPort(t, credential{acls: "deny", token: "root"})
	p.commits.Store(true)
	first := wrapOnce(txn(command.TxnKV{Verb: "get", Key: []byte("vault/core")}, command.TxnKV{Verb: "delete", Key: []byte("x")}), 0)
	if r := p.send(first); !r.OK {
		t.Fatal(r)
	}
	p.token = "app"
	res, err := p.send(&command.Once{ID: first.ID, Command: set("app/b")}).result()
	if rows, _, _ := res.Txn(); err != nil || len(rows) > 0 {
		t.Errorf("%v, %v", rows, err)
	}
}

func TestRequestLimits(t *testing.T) {
	t.Parallel()
	value := func(bytes int) command.Command { return &command.SetKey{Key: []byte("k"), Value: make([]byte, bytes)} }
	large := command.TxnKV{Verb: "set", Key: []byte("k"), Value: make([]byte, catalog.MaxValueBytes)}
	times := func(n int, c command.Command) command.Command {
		return batch(slices.Repeat([]command.Command{c}, n)...)
	}
	p := openPort(t, credential{acls: "off"})
	for name, tt := range map[string]struct {
		command command.Command
		want    catalog.Code
	}{
		"the largest value":          {value(catalog.MaxValueBytes), ""},
		"a larger value":             {batch(value(catalog.MaxValueBytes + 1)), catalog.TooLarge},
		"large values in a batch":    {times(2, value(catalog.MaxValueBytes)), catalog.TooLarge},
		"large values in a txn":      {txn(large, large), catalog.TooLarge},
		"a long key":                 {batch(&command.DeleteKey{Key: make([]byte, catalog.MaxKeyBytes+1)}), catalog.TooLarge},
		"many operations in a txn":   {txn(make([]command.TxnKV, command.MaxTxnOps+1)...), catalog.TooLarge},
		"many operations in a batch": {times(command.MaxTxnOps+1, value(1)), catalog.TooLarge},
		"transactions in a batch":    {times(2, txn(command.TxnKV{Verb: "get-tree"})), catalog.Invalid},
		"an empty batch":             {batch(), catalog.Invalid},
		"the report of an agent":     {times(512, &command.SetStatus{}), ""},
		"a longer report":            {times(2000, &command.SetStatus{}), catalog.TooLarge},
		"a long output":              {batch(&command.SetStatus{Output: strings.Repeat("x", 1<<16)}), catalog.TooLarge},
		"a large event":              {batch(&command.FireEvent{Name: "e", Payload: make([]byte, catalog.MaxEventPayload+1)}), catalog.TooLarge},
	} {
		before := p.applied.Load()
		if r := p.send(wrapOnce(tt.command, 0)); r.Code != tt.want || (p.applied.Load() > before) != (tt.want == "") {
			t.Errorf("%s: code %q (%s), %d entries; want %q", name, r.Code, r.Text, p.applied.Load()-before, tt.want)
		}
	}
}

// A transaction that reads the same keys many times is refused, at a client agent and at a server.
func TestRepeatedReadsAreBounded(t *testing.T) {
	p := openPort(t, credential{acls: "off"})
	for i := range 6 {
		if _, err := p.append(&command.SetKey{Key: fmt.Appendf(nil, "big/%d", i), Value: make([]byte, catalog.MaxValueBytes)}); err != nil {
			t.Fatal(err)
		}
	}
	many := txn(slices.Repeat([]command.TxnKV{{Verb: "get-tree"}}, command.MaxTxnOps)...)
	if r := p.send(many); r.OK || len(r.Data) > 1000 || p.applied.Load() > 0 {
		t.Errorf("at the port: ok %v, %d bytes, %d entries", r.OK, len(r.Data), p.applied.Load())
	}
	if rows, errs := p.state.Snapshot().Txn(many); len(rows) > 0 || len(errs) != 1 {
		t.Errorf("at a server: %d rows, %v", len(rows), errs)
	}
	if rows, errs := p.state.Snapshot().Txn(txn(command.TxnKV{Verb: "get-tree"})); len(rows) != 8 || errs != nil {
		t.Errorf("each key once: %d rows, %v", len(rows), errs)
	}
}

func TestDNSClientAddress(t *testing.T) {
	for _, tt := range []struct{ token, params, want string }{
		{"node", "", "127.0.0.1"},
		{"node", "&update=1", "192.0.2.7"},
		{"", "&update=1", "127.0.0.1"},
	} {
		p := openPort(t, credential{acls: "deny", token: tt.token})
		if r := p.call(http.MethodPost, pathDNS+"?client=192.0.2.7"+tt.params, nil); string(r.Message) != tt.want {
			t.Errorf("token %q, %q: the client is %q (%s), want %s", tt.token, tt.params, r.Message, r.Text, tt.want)
		}
	}
}
