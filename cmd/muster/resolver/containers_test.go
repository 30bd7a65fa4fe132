package resolver

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"muster/cmd/internal/config"
	"muster/cmd/muster/console/consoletest"
)

func TestContainersOfAnImage(t *testing.T) {
	root := image(t)
	err := errors.Join(
		os.MkdirAll(root+"/etc/muster.d", 0o755),
		os.MkdirAll(root+"/usr/bin", 0o755),
		os.WriteFile(root+"/usr/bin/dockerd", nil, 0o755))
	if err != nil {
		t.Fatal(err)
	}
	agent := consoletest.NewAgent(t, map[string]string{
		"GET /v1/agent/self": `200 {"DebugConfig": {"DNSDomain": "consul.", "DNSAddrs": ["udp://127.0.0.1:8600"]}}`,
	})

	muster := func(args string, wantCode int, want string) {
		t.Helper()
		env := map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}
		stdout, stderr, code := consoletest.Run(t, program, "", env, append(strings.Fields("resolver "+args), "-root", root)...)
		if code != wantCode || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s: exit code %d\n%s%s\nwant %d and %q", args, code, stdout, stderr, wantCode, want)
		}
	}

	muster("plan -containers -with unbound", 2, "-with is for the host's resolver")
	muster("plan -containers", 0, "write /etc/docker/daemon.json\n    {\n      \"dns\": [\"172.17.0.1\"]")
	muster("apply -containers", 0, "Left for you: restart Docker")

	cfg, err := config.Load(config.LoadOptions{Dev: true, Paths: []string{root + "/etc/muster.d"}})
	if err != nil || strings.Join(cfg.DNSContainerListen(), " ") != "172.17.0.1:53" || cfg.DNS.RecursorFile == "" {
		t.Errorf("the agent reads the addresses %v and the file %q: %v", cfg.DNSContainerListen(), cfg.DNS.RecursorFile, err)
	}

	if got := fmt.Sprint(cfg.DNS.RecursorNetworks); got != "[127.0.0.0/8 ::1/128]" {
		t.Errorf("the agent forwards for %s, want only loopback", got)
	}

	muster("undo -with resolved", 0, "There is nothing that muster wrote.")
	muster("undo", 0, "removed /etc/docker/daemon.json\n")
	muster("undo -containers", 0, "There is nothing that muster wrote.")
}
