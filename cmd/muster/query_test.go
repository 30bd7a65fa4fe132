package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testhost"
)

func TestQueryUsage(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "query", Code: 2, Stderr: "NAME is missing"},
		{Args: "query a b c", Code: 2, Stderr: `unexpected argument "c" after TYPE`},
		{Args: "query -port 0 a", Code: 2, Stderr: "-port 0 is not a port"},
		{Args: "query -port 65536 a", Code: 2, Stderr: "-port 65536 is not a port"},
		{Args: "query -timeout 0s a", Code: 2, Stderr: "-timeout 0s must be more than 0"},
		{Args: "query a..b", Code: 1, Stderr: `"a..b" is not a domain name`},
		{Args: "query a bogus", Code: 1, Stderr: `"bogus" is not a record type`},
	} {
		e.Check(t, program)
	}
}

// TestWhyAndQuery runs both commands against a real agent.
func TestWhyAndQuery(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var crowd []string
	for i := range 60 {
		crowd = append(crowd, fmt.Sprintf(`{"name": "crowd", "id": "c%d", "address": "192.0.2.%d", "port": 80}`, i, i+1))
	}
	text := `{"services": [{"name": "web", "address": "192.0.2.1", "port": 80}, {"name": "ill", "check": {"ttl": "1h"}}, ` + strings.Join(crowd, ",") + `]}`
	if err := os.WriteFile(filepath.Join(dir, "a.json"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startProcess(t, "-dev", "-node", "n1", "-config-dir", dir)
	host, port, err := net.SplitHostPort(p.dns)
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"MUSTER_HTTP_ADDR": p.http}
	for name, has := range map[string]string{"web": ", 1 record", "ill": "1 critical", "crowd": ", 60 records"} {
		eventually(t, name+" is in the catalog", func() (bool, string) {
			stdout, stderr, _ := consoletest.Run(t, program, "", env, "why", name)
			return strings.Contains(stdout, has), stdout + stderr
		})
	}
	varying := regexp.MustCompile(`id \d+|\), [\d.]+(µs|ms|s)|since \S+|IN SOA .*|` + regexp.QuoteMeta(p.dns))
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{args: "query web.service.consul", want: `
NOERROR, QUERY, ~
flags: qr aa rd; answer: 1, authority: 0, additional: 0
EDNS: version 0, udp size 1232

Question:
    web.service.consul. IN A

Answer:
    web.service.consul. 0 IN A 192.0.2.1

~ (udp~, 63 bytes
`},
		{args: "query Web.service.consul. srv -tcp", want: `
NOERROR, QUERY, ~
flags: qr aa rd; answer: 1, authority: 0, additional: 1
EDNS: version 0, udp size 1232

Question:
    Web.service.consul. IN SRV

Answer:
    Web.service.consul. 0 IN SRV 1 1 80 c0000201.addr.dc1.consul.

Additional:
    c0000201.addr.dc1.consul. 0 IN A 192.0.2.1

~ (tcp~, 107 bytes
`},
		{args: "query ill.service.consul", want: `
NXDOMAIN, QUERY, ~
flags: qr aa rd; answer: 0, authority: 1, additional: 0
EDNS: version 0, udp size 1232
EDE: 0 (Other): 1 instance: 1 critical

Question:
    ill.service.consul. IN A

Authority:
    consul. 0 ~

~ (udp~, 125 bytes
`},
		{args: "why ill", code: 1, want: `
ill.service.consul. A: NXDOMAIN: 1 instance: 1 critical

ill on n1: check "service:ill" (ttl) is critical ~ or before

     Instance  Node  Address    Status    Source  Why
out  ill       n1    127.0.0.1  critical  file    check "service:ill"

Read as:  service "ill"
TTL:      0 s (dns_config.soa.min_ttl)
Agent:    n1 in dc1, from the catalog, current
`},
	} {
		args := strings.Fields(c.args)
		if args[0] == "query" {
			args = append(args, "-server", host, "-port", port)
		}
		stdout, stderr, code := consoletest.Run(t, program, "", env, args...)
		if got := varying.ReplaceAllString(stdout, "~"); code != c.code || stderr != "" || got != strings.TrimLeft(c.want, "\n") {
			t.Errorf("%s: exit code %d, stderr %q, printed\n%s\nwant\n%s", c.args, code, stderr, got, c.want)
		}
	}

	stdout, stderr, code := consoletest.Run(t, program, "", env, "query", "-server", host, "-port", port, "-format=json", "crowd.service.consul", "SRV")
	var reply struct {
		Rcode, Protocol string
		Retried         bool
		Answer          []string
		EDNS            struct{ UDPSize int }
	}
	if err := json.Unmarshal([]byte(stdout), &reply); err != nil || code != 0 || stderr != "" ||
		reply.Rcode != "NOERROR" || reply.Protocol != "tcp" || !reply.Retried || len(reply.Answer) != 60 || reply.EDNS.UDPSize != 1232 {
		t.Errorf("as JSON: exit code %d, %v, stderr %q, %+v", code, err, stderr, reply)
	}
}

func TestQueryWithoutReply(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	_ = l.Close()
	stdout, stderr, code := consoletest.Run(t, program, "", nil, "query", "-tcp", "-port", port, "web.service.consul")
	if code != 1 || stdout != "" || stderr != "Error: 127.0.0.1:"+port+" (tcp): connect: connection refused\n" {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}

// TestProbeToDig queries the real binary with dig while a probed service fails and recovers, and across a reload.
func TestProbeToDig(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "dig")

	target, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { target.Close() }()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"1-web.json": `{"service": {"name": "web", "id": "web1", "address": "192.0.2.1", "port": 80, "tags": ["v1"]}}`,
		"2-web.json": fmt.Sprintf(`{"service": {"name": "web", "id": "web2", "address": "192.0.2.2", "port": 81, // watched
			"check": {"tcp": %q, "interval": "100ms"},}}`, target.Addr()),
		"3-db.json": `{"services": [{"name": "db", "address": "2001:db8::1", "port": 5432, "check": {"ttl": "10m"}}]}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := startProcess(t, "-dev", "-config-dir", dir)

	p.waitForDig("both instances", "192.0.2.1 192.0.2.2", "web.service.consul", "+short")
	p.waitForDig("over TCP", "192.0.2.1 192.0.2.2", "web.service.consul", "+short", "+tcp")
	p.waitForDig("the set of SRV", "1 1 80 c0000201.addr.dc1.consul. 1 1 81 c0000202.addr.dc1.consul.", "web.service.consul", "SRV", "+short")
	p.waitForDig("a tag", "192.0.2.1", "v1.web.service.consul", "+short")
	p.waitForDig("the other case", "192.0.2.1", "V1.Web.SERVICE.consul", "+short")
	p.waitForDig("a check that never passed", "NXDOMAIN", "db.service.consul", "AAAA")

	address := target.Addr().String()
	target.Close()
	p.waitForDig("after the break", "192.0.2.1", "web.service.consul", "+short")
	if target, err = net.Listen("tcp", address); err != nil {
		t.Fatal(err)
	}
	p.waitForDig("after the mending", "192.0.2.1 192.0.2.2", "web.service.consul", "+short")

	p.putOK("/v1/agent/check/pass/service:db")
	p.waitForDig("after a heartbeat", "2001:db8::1", "db.service.consul", "AAAA", "+short")

	if err := os.WriteFile(filepath.Join(dir, "4-new.json"), []byte(`{"service": {"name": "new", "address": "192.0.2.9"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	p.signal(syscall.SIGHUP)
	p.waitForDig("after a reload", "192.0.2.9", "new.service.consul", "+short")
	p.waitForDig("state kept over the reload", "2001:db8::1", "db.service.consul", "AAAA", "+short")

	if code := p.stop(syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}

// waitForDig repeats a query until the result is want. That is the sorted answer with +short, and otherwise the rcode.
func (p *process) waitForDig(what, want string, args ...string) {
	p.t.Helper()
	host, port, err := net.SplitHostPort(p.dns)
	if err != nil {
		p.t.Fatal(err)
	}
	eventually(p.t, what+": "+strings.Join(args, " "), func() (bool, string) {
		out, err := exec.Command("dig", append([]string{"@" + host, "-p", port, "+tries=1", "+time=2"}, args...)...).Output()
		if err != nil {
			return false, err.Error()
		}
		got := string(out)
		if slices.Contains(args, "+short") {
			lines := strings.Fields(strings.ReplaceAll(got, " ", "~"))
			slices.Sort(lines)
			got = strings.ReplaceAll(strings.Join(lines, " "), "~", " ")
		} else {
			_, got, _ = strings.Cut(got, "status: ")
			got, _, _ = strings.Cut(got, ",")
		}
		return got == want, fmt.Sprintf("%q, want %q", got, want)
	})
}

func (p *process) putOK(path string) {
	p.t.Helper()
	req, err := http.NewRequest(http.MethodPut, "http://"+p.http+path, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		p.t.Fatalf("PUT %s: %s", path, resp.Status)
	}
}

// TestRealResolvers configures real resolvers below a directory to forward to a real agent, and undoes that.
func TestRealResolvers(t *testing.T) {
	t.Parallel()
	for _, r := range []struct {
		program, main, text string // text is the main config file, a format for root, address and port
		args                []string
	}{
		{"unbound", "/etc/unbound/unbound.conf", `server:
  directory: "%[1]s"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  interface: %[2]s@%[3]d
  module-config: "iterator"
  access-control: 127.0.0.0/8 allow
include-toplevel: "%[1]s/etc/unbound/unbound.conf.d/*.conf"
forward-zone:
  name: "."
  forward-addr: 127.0.0.1@1
remote-control:
  control-enable: no
`, []string{"-d", "-c"}},
		{"dnsmasq", "/etc/dnsmasq.conf", `conf-dir=%[1]s/etc/dnsmasq.d,*.conf
no-resolv
no-hosts
pid-file
bind-interfaces
listen-address=%[2]s
port=%[3]d
stop-dns-rebind
bogus-priv
`, []string{"-k", "--log-facility=-", "-C"}},
	} {
		t.Run(r.program, func(t *testing.T) {
			resolver := testenv.Program(t, r.program)
			testhost.NeedAddrs(t, "127.83.1.1") // stands for the rest of its network

			services := consoletest.WriteFiles(t, map[string]string{"api.json": `{"service": {"name": "api", "address": "192.0.2.11"}}`})
			p := startProcess(t, "-dev", "-node", "n1", "-config-dir", services)
			root, address, port := t.TempDir(), fmt.Sprintf("127.83.%d.%d", rand.N(200)+1, rand.N(200)+1), testhost.FreshPort(t)
			at := net.JoinHostPort(address, fmt.Sprint(port))
			for name, text := range map[string]string{r.main: fmt.Sprintf(r.text, root, address, port), "/etc/resolv.conf": "nameserver " + address + "\n"} {
				if err := os.MkdirAll(filepath.Dir(root+name), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(root+name, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			muster := func(args ...string) (string, int) {
				env := map[string]string{"MUSTER_HTTP_ADDR": p.http}
				stdout, stderr, code := consoletest.Run(t, program, "", env, append([]string{"resolver"}, append(args, "-root", root)...)...)
				return stdout + stderr, code
			}
			flags := []string{"-with", r.program, "-dns-addr", p.dns}
			if out, code := muster(append([]string{"apply"}, flags...)...); code != 0 || !strings.Contains(out, "wrote /etc/") || strings.Contains(out, "not checked") {
				t.Fatalf("apply: %d %s", code, out)
			}
			check := append([]string{"check", "-at", at, "api.service.consul"}, flags...)
			want := fmt.Sprintf("ok  resolver     %s at %s answers ", r.program, at)
			stop := startResolver(t, resolver, append(r.args, root+r.main))
			eventually(t, "the resolver asks muster", func() (bool, string) {
				out, code := muster(check...)
				return code == 0 && strings.Contains(out, want) && strings.Contains(out, "ok  resolv.conf  /etc/resolv.conf asks "+address+" first"), out
			})
			stop()
			if out, code := muster("undo"); code != 0 || !strings.Contains(out, "removed /etc/") {
				t.Fatalf("undo: %d %s", code, out)
			}
			startResolver(t, resolver, append(r.args, root+r.main))
			eventually(t, "the resolver has forgotten muster", func() (bool, string) {
				out, code := muster(check...)
				return code == 1 && strings.Contains(out, "ok    muster") && strings.Contains(out, "FAIL  resolver"), out
			})
		})
	}
}

// startResolver runs a program until the test ends or stop is called.
func startResolver(t *testing.T, program string, args []string) (stop func()) {
	t.Helper()
	cmd := exec.Command(program, args...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	gone := make(chan struct{})
	go func() { defer close(gone); _ = cmd.Wait() }()
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-gone:
		case <-time.After(10 * time.Second):
			_ = cmd.Process.Kill()
			<-gone
		}
	}
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Logf("%s:\n%s", program, out.String())
		}
	})
	return stop
}
