package main

import (
	"bufio"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The agent keeps working, and stops when told to, if the reader of its log hangs or exits.
func TestLogReaderHangs(t *testing.T) {
	for _, dies := range []bool{false, true} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		config := filepath.Join(t.TempDir(), "a.json")
		if err := os.WriteFile(config, []byte(`{"dns_config": {"query_log": 1}}`), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(binary(t), "agent", "-dev", "-node", "n1", "-log-json", "-log-level", "debug", "-http-port", "0", "-dns-port", "0", "-server-port", "0", "-config-file", config)
		cmd.Stderr = w
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		p := &process{t: t, cmd: cmd, gone: make(chan struct{})}
		go func() { _ = cmd.Wait(); close(p.gone) }()
		t.Cleanup(func() { p.signal(syscall.SIGKILL); <-p.gone })
		for lines := bufio.NewScanner(r); p.http == "" || p.dns == ""; {
			var line struct{ Msg, Protocol, Address string }
			if !lines.Scan() || json.Unmarshal(lines.Bytes(), &line) != nil {
				t.Fatalf("the log ended with %q", lines.Text())
			}
			if line.Msg == "listening" && line.Protocol == "http" {
				p.http = line.Address
			} else if line.Msg == "listening" {
				p.dns = line.Address
			}
		}
		if dies {
			_ = r.Close()
		} else {
			go func() { _, _ = w.Write(make([]byte, 1<<20)) }() // fills the pipe
		}
		client := http.Client{Timeout: 10 * time.Second}
		names := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "udp", p.dns)
		}}
		for range 20 {
			req, err := http.NewRequest(http.MethodPut, "http://"+p.http+"/v1/agent/service/register", strings.NewReader(`{"Name": "web", "Port": 80}`))
			if err != nil {
				t.Fatal(err)
			}
			resp, err := client.Do(req)
			if err != nil {
				t.Fatalf("reader dies %v: %v", dies, err)
			}
			_ = resp.Body.Close()
			if _, err := names.LookupHost(t.Context(), "n1.node.consul."); err != nil {
				t.Fatalf("reader dies %v: %v", dies, err)
			}
		}
		began := time.Now()
		if code := p.stop(syscall.SIGTERM); code != 0 || time.Since(began) > 10*time.Second {
			t.Errorf("reader dies %v: exit code %d after %v", dies, code, time.Since(began))
		}
	}
}
