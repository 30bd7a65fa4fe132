package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"muster/cmd/muster/console/consoletest"
)

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("SKIPPED: no terminals here: %v", err)
	}
	t.Cleanup(func() { user.Close() })
	if err := unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return user, program
}

// Commands that stop an agent or delete all keys ask for confirmation on a terminal.
func TestDestructiveCommandsConfirm(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		args, answer string
		asked        bool // the prompt appears
		does         bool
	}{
		{args: "drain", answer: "\n", asked: true},
		{args: "drain", answer: "no\n", asked: true},
		{args: "drain", answer: "y\n", asked: true, does: true},
		{args: "drain -yes", does: true},
		{args: "drain -stay", does: true},
		{args: "leave", answer: "\n", asked: true},
		{args: "leave", answer: "yes\n", asked: true, does: true},
		{args: "leave -yes", does: true},
		{args: "kv delete -recurse", answer: "\n", asked: true},
		{args: "kv delete -recurse a/", does: true},
	} {
		t.Run(tc.args+" "+strings.TrimSpace(tc.answer), func(t *testing.T) {
			agent := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/checks": `200 {"_node_maintenance": {}}`,
				"PUT /v1/agent/drain?reason=draining": `200 {"Wait":"1ms"}`, "PUT /v1/agent/leave": "200 ", "DELETE /v1/kv/?recurse=": "200 true", "DELETE /v1/kv/a/?recurse=": "200 true",
			})
			user, program := openTerminal(t)
			if _, err := user.WriteString(tc.answer); err != nil {
				t.Fatal(err)
			}
			cmd := exec.Command(binary(t), consoletest.SplitArgs(tc.args)...)
			cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+agent.Addr)
			var stderr bytes.Buffer
			cmd.Stdin, cmd.Stdout, cmd.Stderr = program, program, &stderr
			err := cmd.Run()
			if (err == nil) != tc.does || (len(agent.Requests) > 0) != tc.does {
				t.Errorf("%v, asked the agent for %q, printed %s", err, agent.Requests, &stderr)
			}
			program.Close()
			seen, _ := io.ReadAll(user) // fails once the other end is closed
			if asked := strings.Contains(string(seen), "Go on? [y/N]"); asked != tc.asked {
				t.Errorf("the terminal shows %q", seen)
			}
			if !tc.does && !strings.Contains(stderr.String(), "nothing was changed") {
				t.Errorf("said %s", &stderr)
			}
		})
	}
}
