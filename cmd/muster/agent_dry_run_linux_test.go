package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"muster/cmd/muster/console/consoletest"
)

func TestDryRunReadsAsTheAgentsUser(t *testing.T) {
	t.Parallel()
	const agentUser = 54321
	running := consoletest.NewAgent(t, map[string]string{
		"GET /v1/agent/self":     `200 {"Config": {"NodeName": "h1"}, "DebugConfig": {}}`,
		"GET /v1/agent/services": `200 {"job": {}, "web": {}, "forgotten": {}}`,
		"GET /v1/agent/checks":   `200 {}`,
	})

	for _, c := range []struct {
		private []string // files that only root may read
		want    []string
	}{
		{nil, []string{"Losses: 1"}},
		{[]string{"consul/services"}, []string{"54321 cannot read Consul's data", "cp -a", "Losses: 2"}},
		{[]string{"consul/services/job"}, []string{"54321 cannot read Consul's data", "Losses: 2"}},
		{[]string{"muster.d/web.hcl"}, []string{"web.hcl: the agent's user 54321 cannot read it: chgrp", "Losses: 2"}},
		{[]string{"ca.pem"}, []string{"ca.pem", "let the agent's user 54321 read that file", "Losses: 2"}},
		{[]string{"consul", "muster.d/web.hcl", "muster.d/node.hcl"}, []string{"Losses: 4"}},
	} {
		// The parents of t.TempDir may be closed to other users.
		root, err := os.MkdirTemp("/tmp", "muster-test")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { os.RemoveAll(root) })
		in := func(name string) string { return filepath.Join(root, name) }

		files := fstest.MapFS{
			"consul/services/job": {Data: []byte(`{"Service": {"ID": "job", "Service": "job"}}`)},
			"muster.d/web.hcl":    {Data: []byte(`service { name = "web" }`)},
			"muster.d/node.hcl":   {Data: []byte(`node_name = "h1", verify_outgoing = true, ca_file = "` + in("ca.pem") + `"`)},
			"ca.pem":              {},
		}
		if err := errors.Join(os.CopyFS(root, files), os.Mkdir(in("data"), 0o700), openToAll(root)); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(in("data"), agentUser, agentUser); err != nil {
			t.Skip("needs root:", err)
		}
		for _, name := range c.private {
			if err := os.Chmod(in(name), 0o700); err != nil {
				t.Fatal(err)
			}
		}

		stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": running.Addr},
			"agent", "-dry-run", noHTTP, "-adopt-consul", in("consul"), "-bind", "127.0.0.1",
			"-data-dir", in("data"), "-config-dir", in("muster.d"))

		for _, want := range append(c.want, `service "forgotten" would be missing`, "would have 2 services") {
			if code != 1 || !strings.Contains(stdout, want) {
				t.Errorf("%v: exit code %d, want 1 and %q\n%s%s", c.private, code, want, stdout, stderr)
			}
		}
	}
}

// In some containers, root may not change its groups. The test runs itself again in such a user namespace.
func TestDryRunWarnsIfRootCannotActAsTheAgentsUser(t *testing.T) {
	t.Parallel()
	const agentUser = 54321
	if os.Getenv("MUSTER_TEST_CONFINED") == "" {
		runConfined(t)
		return
	}

	running := consoletest.NewAgent(t, map[string]string{
		"GET /v1/agent/self":     `200 {"Config": {"NodeName": "h1"}, "DebugConfig": {}}`,
		"GET /v1/agent/services": `200 {}`,
		"GET /v1/agent/checks":   `200 {}`,
	})
	consul := t.TempDir()
	data := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(consul, "services"), 0o700), os.Chown(data, agentUser, agentUser)); err != nil {
		t.Fatal(err)
	}

	stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": running.Addr},
		"agent", "-dry-run", noHTTP, "-adopt-consul", consul, "-bind", "127.0.0.1", "-node", "h1", "-data-dir", data)

	if code != 0 || !strings.Contains(stdout, "Losses: 0") || !strings.Contains(stderr, "Warning: cannot read files as") {
		t.Errorf("exit code %d, want 0 with a warning and no loss\n%s%s", code, stdout, stderr)
	}
}

// runConfined runs the test in a user namespace that forbids setgroups. It maps all usual IDs, because root could not
// otherwise enter a temporary directory that belongs to another user.
func runConfined(t *testing.T) {
	ids := []syscall.SysProcIDMap{{Size: 1 << 16}}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "MUSTER_TEST_CONFINED=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids}

	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Skip("needs root and user namespaces:", err)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}

// openToAll lets every user read a tree, whatever the umask is.
func openToAll(root string) error {
	return filepath.WalkDir(root, func(path string, _ os.DirEntry, err error) error {
		return errors.Join(err, os.Chmod(path, 0o755))
	})
}
