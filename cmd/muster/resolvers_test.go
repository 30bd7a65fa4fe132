package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/cmd/muster/console/consoletest"
)

// TestRealResolvers configures real resolvers below a directory to forward to a real agent, and undoes that.
func TestRealResolvers(t *testing.T) {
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
  forward-addr: 192.0.2.1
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
			resolver, err := exec.LookPath(r.program)
			if err != nil {
				t.Skipf("SKIPPED: %v", err)
			}
			p := startProcess(t, "-dev", "-node", "n1", "-config-dir", "../../contrib/example")
			root, address, port := t.TempDir(), fmt.Sprintf("127.83.%d.%d", rand.N(200)+1, rand.N(200)+1), 10000+rand.N(20000)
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
