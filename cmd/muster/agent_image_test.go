package main

import (
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestAContainerWithoutACommandRefusesToJoin(t *testing.T) {
	addr, ended := startInProcess(t, "-"+devInsteadFlag, "state.json")
	env := map[string]string{"CONSUL_HTTP_ADDR": addr}

	_, stderr, code := consoletest.Run(t, program, "", env, "join", "127.0.0.1:0")
	if code != 1 || !strings.Contains(stderr, "give it the command `agent") || !strings.HasSuffix(stderr, "no node joined\n") {
		t.Errorf("join ends with %d and says %q, want a failure that names the command", code, stderr)
	}

	if _, stderr, code := consoletest.Run(t, program, "", env, "leave"); code != 0 {
		t.Fatal(stderr)
	}
	<-ended
}
