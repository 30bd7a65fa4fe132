package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"muster/cmd/internal/config"
	"muster/contrib/testkit/testwait"
)

const webAndDB = `{"services": [
	{"name": "web", "id": "web1", "address": "192.0.2.1", "port": 80},
	{"name": "db", "address": "192.0.2.5", "check": {"ttl": "1h"}},
]}`

// Agents share nothing: each has its own catalog, log, ports, settings and metrics.
func TestTwoAgentsInOneProcess(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	b := startAgent(t, "", map[string]string{"b.json": `{"domain": "other", "service": {"name": "web", "address": "192.0.2.9"}}`})
	a.resolves("first", "web.service.consul", "192.0.2.1")
	b.resolves("second", "web.service.other", "192.0.2.9")
	a.want("PUT", "/v1/kv/k", "of a", 200, "true")
	b.want("GET", "/v1/kv/k", "", 404, "")
	if err := a.Close(); err != nil {
		t.Error(err)
	}
	b.want("PUT", "/v1/kv/k", "of b", 200, "true")
	b.resolves("second, when the first is closed", "web.service.other", "192.0.2.9")
}

func TestServerIsInItsCatalog(t *testing.T) {
	a := startAgent(t, "", nil)
	a.resolves("servers", "consul.service.consul", "127.0.0.1")
	a.resolves("node", "n1.node.consul", "127.0.0.1")
	var checks []struct{ CheckID, Status, Node string }
	_, body := a.call("GET", "/v1/health/node/n1", "")
	if err := json.Unmarshal([]byte(body), &checks); err != nil || len(checks) != 1 || checks[0].CheckID != "serfHealth" || checks[0].Status != "passing" {
		t.Errorf("checks of the node: %s (%v)", body, err)
	}
	a.want("GET", "/v1/status/leader", "", 200, fmt.Sprintf("%q", a.raftAddr()))
	a.want("GET", "/v1/status/peers", "", 200, fmt.Sprintf("[%q]", a.raftAddr()))
}

func TestLeave(t *testing.T) {
	a := startAgent(t, "", nil)
	a.resolves("before", "n1.node.consul", "127.0.0.1")
	a.want("PUT", "/v1/agent/leave", "", 200, "")
	testwait.Receive(t, "Done after leaving", a.Done())
}

// When New fails at the last listener, it releases everything it has opened.
func TestNewReleasesEverything(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	flags := map[string]any{"data_dir": t.TempDir(), "server": true, "bootstrap": true, "bind_addr": "127.0.0.1",
		"ports.dns": 0, "ports.server": freshPort(t), "ports.serf_lan": freshPort(t), "ports.serf_wan": freshPort(t),
		"ports.http": taken.Addr().(*net.TCPAddr).Port}
	for range 2 {
		cfg, err := config.Load(config.LoadOptions{Flags: flags})
		if err != nil {
			t.Fatal(err)
		}
		_, err = New(cfg, Options{LogOutput: io.Discard})

		want := ": stop it, or set another port with -http-port"
		if runtime.GOOS == "linux" { // only Linux names the process that has the port, which is this one
			want = fmt.Sprintf("(pid %d)", os.Getpid()) + want
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("New on a taken port: %v", err)
		}
	}
}

func TestStatusLine(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": `{"service": {"name": "web", "check": {"id": "c", "ttl": "1m"}}}`})
	testwait.NoError(t, "leading", func() error {
		line, err := a.StatusLine()
		if err == nil && (!strings.HasPrefix(line, "server of dc1, leads; index ") || !strings.HasSuffix(line, "; 1 services, 1 checks (1 critical) of its own")) {
			err = errors.New(line)
		}
		return err
	})
	a.fail(errors.New("disk broken"))
	if line, err := a.StatusLine(); err == nil || err.Error() != "disk broken" {
		t.Errorf("%q, %v; want that it cannot go on", line, err)
	}
	a.dead = true
}

func TestClosersUnwindInReverse(t *testing.T) {
	var c closers
	var order []string
	bad := errors.New("stuck")
	for _, name := range []string{"raft", "dns", "http"} {
		c.add(name, func() error {
			order = append(order, name)
			if name == "dns" {
				return bad
			}
			return nil
		})
	}
	err := c.closeAll()
	if got := strings.Join(order, " "); got != "http dns raft" {
		t.Errorf("closed in order %q", got)
	}
	if !errors.Is(err, bad) || !strings.Contains(err.Error(), "close dns") {
		t.Errorf("error %v", err)
	}
	if c.closeAll() != nil || len(order) != 3 {
		t.Error("a second closeAll did something")
	}
}

// Every GET endpoint has the same status on a client as on a server. Missing data gives an empty response, not an
// error.
func TestClientsAnswerWhatServersDo(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 1)
		server, client := c.by["s1"], c.by["c1"]
		server.want("PUT", "/v1/kv/key", "v", 200, "true")
		fill := strings.NewReplacer("{key}", "key", "{node}", "s1", "{service}", "consul", "{name}", "consul", "{state}", "any", "{gateway}", "gw", "{file}", "",
			"{id}", "none")
		page, err := os.ReadFile("../../../contrib/docs/reference/http.md")
		if err != nil {
			t.Fatal(err)
		}
		_, table, _ := strings.Cut(string(page), "## All endpoints")
		table, _, _ = strings.Cut(table, "\n## ")
		tried := 0
		for line := range strings.Lines(table) {
			cells := strings.Split(line, "|")
			if len(cells) < 4 || !strings.Contains(cells[1], "GET") {
				continue
			}
			for _, m := range regexp.MustCompile("`(/v1/[^`]*)`").FindAllStringSubmatch(cells[2], -1) {
				if strings.Contains(m[1], "stream") || strings.HasSuffix(m[1], "/monitor") || strings.HasSuffix(m[1], "/snapshot") {
					continue // these stream or are large
				}
				for _, path := range []string{fill.Replace(m[1]), fill.Replace(m[1]) + "?wan=1"} {
					tried++
					want, wantBody := server.call("GET", path, "")
					if got, body := client.call("GET", path, ""); got != want {
						t.Errorf("GET %s: %d %s, and by the server %d %s", path, got, body, want, wantBody)
					}
				}
			}
		}
		if tried < 100 {
			t.Errorf("only %d requests were compared", tried)
		}
		client.want("GET", "/v1/agent/members?wan=1", "", 200, "[]")
	})
}

// Consul's test kit sets an HTTPS port without a certificate.
func TestHTTPSWithoutCertificate(t *testing.T) {
	t.Parallel()
	a := startAgent(t, "", map[string]string{"https.json": `{"ports": {"https": 0}}`})
	if len(a.Agent.http.TLSAddrs()) != 1 {
		t.Fatal("HTTPS is not served")
	}
	if _, err := a.http.Get("https://" + a.Agent.http.TLSAddrs()[0].String()); err == nil || !strings.Contains(err.Error(), "tls") {
		t.Errorf("a connection without a certificate: %v", err)
	}
}
