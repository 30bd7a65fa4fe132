package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"muster/catalog/client"
	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testwait"
)

// execCluster starts a server and a client that allow remote execution, and a client that does not.
func execCluster(t *testing.T) (server, worker *process) {
	t.Helper()
	config := func(text string) string {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "c.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	server = startProcess(t, "-dev", "-node", "n1", "-config-dir", config(`{"disable_remote_exec": false}`))
	api, err := client.New(client.Config{Addr: server.http})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(api.Close)
	var join string
	eventually(t, "members", func() (bool, string) {
		members, err := api.Members(t.Context(), false, "")
		if err == nil && len(members) == 1 {
			join = fmt.Sprintf("127.0.0.1:%d", members[0].Port)
		}
		return join != "", fmt.Sprint(members, err)
	})
	clientArgs := []string{"-bind", "127.0.0.1", "-retry-join", join}
	worker = startProcess(t, append(clientArgs, "-node", "n2", "-data-dir", t.TempDir(), "-config-dir",
		config(`{"disable_remote_exec": false, "remote_exec_allow": ["echo *", "sleep 600", "cat *"], "service": {"name": "web"}}`))...)
	startProcess(t, append(clientArgs, "-node", "n3", "-data-dir", t.TempDir())...)
	eventually(t, "the nodes in the catalog", func() (bool, string) {
		nodes, err := api.NodesOf(t.Context(), "web", client.Query{})
		all, _ := api.Nodes(t.Context(), client.Query{})
		return err == nil && len(nodes) == 1 && len(all) == 3, fmt.Sprint(nodes, all, err)
	})
	return server, worker
}

// slowStartHint follows the message of a timeout if a busy machine has not started the program by then.
var slowStartHint = regexp.MustCompile(`, before the program had started\..*`)

// TestExec runs commands on a cluster and checks their output.
func TestExec(t *testing.T) {
	t.Parallel()
	server, client := execCluster(t)
	var wg sync.WaitGroup // each command idles for -wait at its end, so they run concurrently
	for _, tc := range []struct {
		args, stdin string
		want        []string // lines of the output
		code        int
		stderr      string
	}{
		{"exec echo a b", "", []string{"2 / 2 node(s) completed / acknowledged", "==> n1: finished with exit code 0", "==> n2: finished with exit code 0", "n1: a b", "n2: a b"}, 0, "1 matching node(s) did not answer: n3."},
		{"exec -service web -verbose echo $HOME;id", "", []string{"1 / 1 node(s) completed / acknowledged", "==> n2: acknowledged", "==> n2: finished with exit code 0", "n2: $HOME;id"}, 0, ""},
		{"exec -node n[12] id -u", "", []string{"==> n2: finished with exit code 126", "n2: remote_exec_allow of this agent does not have the command"}, 1, "failed on 1 node(s)"},
		{"exec -node n1 -shell echo x; echo y >&2; exit 3", "", []string{"==> n1: finished with exit code 3", "n1: x", "n1: y"}, 1, "failed on 1 node(s)"},
		{"exec -node n1 -", "echo from a script", []string{"==> n1: finished with exit code 0", "n1: from a script"}, 0, ""},
		{"exec -node n1 /no/such/program", "", []string{"==> n1: finished with exit code 127"}, 1, "failed on 1 node(s)"},
		{"exec -node n1 -timeout 200ms sleep 600", "", []string{"==> n1: finished with exit code 143", "n1: killed after 200ms"}, 1, "failed on 1 node(s)"},
		{"exec -node n3 -wait 500ms true", "", []string{"0 / 0 node(s) completed / acknowledged"}, 1, "no node accepted the command"},
	} {
		wg.Go(func() {
			args := slices.Insert(strings.Fields(tc.args), 1, "-wait", "5s") // time for nodes on a busy machine to acknowledge
			stdout, stderr, code := consoletest.Run(t, program, tc.stdin, map[string]string{"CONSUL_HTTP_ADDR": client.http}, args...)
			got := strings.Split(strings.TrimSpace(slowStartHint.ReplaceAllString(stdout, "")), "\n")
			for _, line := range tc.want {
				if !slices.Contains(got, line) {
					t.Errorf("%s: no line %q in\n%s", tc.args, line, stdout)
				}
			}
			if code != tc.code || !strings.Contains(stderr, tc.stderr) {
				t.Errorf("%s: exit code %d, stderr %q", tc.args, code, stderr)
			}
		})
	}
	wg.Wait()
	server.mu.Lock()
	log := server.log.String()
	server.mu.Unlock()
	if !regexp.MustCompile(`"msg":"remote execution begins".*"from":"n2".*"user":"[^"]+@[^"]+".*echo x`).MatchString(log) {
		t.Error("the log does not show who ran which command")
	}
	code, keys := server.get("/v1/kv/_rexec/?keys")
	if code != 404 {
		t.Errorf("keys are left: %s", keys)
	}
}

// exec does not wait for a dead node that is marked as left.
func TestExecNodeDies(t *testing.T) {
	t.Parallel()
	server, client := execCluster(t)

	// The command outlives its agent. It reads from a pipe, so that it ends with the test.
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()

	type end struct {
		stdout, stderr string
		code           int
	}
	ended := make(chan end, 1)
	go func() {
		var e end
		e.stdout, e.stderr, e.code = consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": server.http}, "exec", "-wait", "5s", "-node", "n2", "cat", pipe)
		ended <- e
	}()
	eventually(t, "acknowledgement", func() (bool, string) {
		code, keys := server.get("/v1/kv/_rexec/?keys")
		return code == 200 && strings.Contains(keys, "/n2/ack"), keys
	})
	client.stop(syscall.SIGKILL)
	eventually(t, "the node to fail", func() (bool, string) {
		stdout, _, code := consoletest.Run(t, program, "", nil, "members", "-http-addr", server.http, "-status", "failed")
		return code == 0, stdout
	})
	consoletest.MustRun(t, program, "force-leave -http-addr "+server.http+" n2")

	e := testwait.Receive(t, "exec to give up on the dead node", ended)
	if e.code != 1 || !strings.Contains(e.stdout, "0 / 1 node(s)") || !strings.Contains(e.stderr, "before the command had ended: n2") {
		t.Errorf("exit code %d\n%s%s", e.code, e.stdout, e.stderr)
	}
}

// The remote command is killed when the caller is interrupted.
func TestExecInterrupted(t *testing.T) {
	t.Parallel()
	server, client := execCluster(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	var stderr bytes.Buffer
	go func() {
		ended <- program.Run(ctx, []string{"muster", "exec", "-http-addr", server.http, "-wait", "1m", "-node", "n2", "sleep", "600"}, nil, &bytes.Buffer{}, &stderr, func(string) string { return "" })
	}()
	eventually(t, "acknowledgement", func() (bool, string) {
		code, keys := server.get("/v1/kv/_rexec/?keys")
		return code == 200 && strings.Contains(keys, "/n2/ack"), keys
	})
	cancel()
	if code := testwait.Receive(t, "exec to end", ended); code != 1 {
		t.Errorf("exit code %d, %s", code, &stderr)
	}
	eventually(t, "end of the command", func() (bool, string) {
		client.mu.Lock()
		defer client.mu.Unlock()
		return strings.Contains(client.log.String(), `"msg":"remote execution ended"`), "still running"
	})
}

// exec works with no more permissions than it needs in Consul.
func TestExecWithConsulsPolicies(t *testing.T) {
	t.Parallel()
	const root, agent, caller = "10000000-0000-4000-8000-000000000001", "10000000-0000-4000-8000-000000000002", "10000000-0000-4000-8000-000000000003"
	const keys = `key_prefix "_rexec" { policy = "write" } `
	dir := consoletest.WriteFiles(t, map[string]string{"c.json": `{"disable_remote_exec": false,
		"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "` + root + `", "agent": "` + agent + `"}}}`})
	server := startProcess(t, "-dev", "-node", "n1", "-config-dir", dir)
	run := func(token string, args ...string) (ok bool, output string) {
		stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": server.http, "CONSUL_HTTP_TOKEN": token}, args...)
		return code == 0, stdout + stderr
	}
	for secret, rules := range map[string]string{
		agent:  keys + `node "n1" { policy = "write" }`,
		caller: keys + `agent "n1" { policy = "read" } session "n1" { policy = "write" } event "_rexec" { policy = "write" }`,
	} {
		eventually(t, "a policy", func() (bool, string) {
			return run(root, "acl", "policy", "create", "-name", "p"+secret, "-rules", rules)
		})
		eventually(t, "a token", func() (bool, string) {
			return run(root, "acl", "token", "create", "-secret", secret, "-policy-name", "p"+secret)
		})
	}
	eventually(t, "a command that outlasts -wait", func() (bool, string) {
		ok, output := run(caller, "exec", "-wait", "500ms", "-shell", "sleep 1; echo done")
		return ok && strings.Contains(output, "n1: done"), output
	})
}
