//go:build long

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestLongKillUnderWriteLoad(t *testing.T) {
	t.Parallel()
	killUnderWriteLoad(t, 20)
}

// Sessions and locks survive when a client agent is killed and started again after 3 s. That includes sessions that
// depend on service checks, although nobody updates the TTL check again.
func TestLongLocksSurviveAgentRestart(t *testing.T) {
	t.Parallel()
	server := startProcess(t, "-server", "-bootstrap", "-node", "s1", "-bind", "127.0.0.1", "-data-dir", t.TempDir())
	var members []struct{ Port int }
	eventually(t, "the server's gossip address", func() (bool, string) {
		_, body := server.get("/v1/agent/members")
		return json.Unmarshal([]byte(body), &members) == nil && len(members) == 1, body
	})
	conf, data := t.TempDir(), t.TempDir()
	service := fmt.Sprintf(`{"service": {"name": "db", "port": 1, "checks": [
		{"id": "beat", "ttl": "60s"},
		{"id": "probe", "http": "http://%s/v1/health/live", "interval": "1s"}]}}`, server.http)
	if err := os.WriteFile(filepath.Join(conf, "db.json"), []byte(service), 0o600); err != nil {
		t.Fatal(err)
	}
	client := func() *process {
		return startProcess(t, "-node", "c1", "-bind", "127.0.0.1", "-data-dir", data, "-config-dir", conf,
			"-retry-join", fmt.Sprint("127.0.0.1:", members[0].Port))
	}
	agent := client()
	agent.mustPut(t, "/v1/agent/check/pass/beat", "")
	healthy := func() (bool, string) {
		_, body := server.get("/v1/health/service/db?passing")
		return strings.Contains(body, `"beat"`), body
	}
	eventually(t, "a healthy service", healthy)

	var locks []string
	for _, needs := range []string{`{}`, `{"ServiceChecks": [{"ID": "beat"}]}`, `{"ServiceChecks": [{"ID": "probe"}]}`} {
		var made struct{ ID string }
		if body := agent.mustPut(t, "/v1/session/create", needs); json.Unmarshal([]byte(body), &made) != nil {
			t.Fatalf("create %s: %s", needs, body)
		}
		if got := agent.mustPut(t, fmt.Sprintf("/v1/kv/lock/%d?acquire=%s", len(locks), made.ID), "mine"); got != "true" {
			t.Fatalf("acquire: %s", got)
		}
		locks = append(locks, made.ID)
	}
	_, before := server.get("/v1/kv/lock/?recurse")

	agent.stop(syscall.SIGKILL)
	time.Sleep(3 * time.Second)
	client()
	eventually(t, "a healthy service after the restart", healthy)
	time.Sleep(6 * time.Second) // longer than the grace period for an agent that does not return
	if _, after := server.get("/v1/kv/lock/?recurse"); after != before {
		t.Errorf("the locks %v changed:\n%s\n%s", locks, before, after)
	}
}

// mustPut sends a PUT request that must succeed, and returns the response body.
func (p *process) mustPut(t *testing.T, path, body string) string {
	t.Helper()
	req, err := http.NewRequest(http.MethodPut, "http://"+p.http+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("PUT %s: %d %s %v", path, resp.StatusCode, answer, err)
	}
	return strings.TrimSpace(string(answer))
}
