//go:build unix

package enroll

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/image"
	"muster/cmd/muster/console"
	"muster/consensus/enroll"
)

func TestInitInTheImage(t *testing.T) {
	root := t.TempDir()
	env := func(name string) string { return map[string]string{image.StateEnv: "/var/lib/muster"}[name] }
	args := []string{"muster", "init", "-bind", "127.0.0.1", "-node", "n1", "-server-addr", "server1"}

	var out strings.Builder
	code := console.Program{Commands: undatedCommands, HostRoot: root}.Run(t.Context(), args, nil, &out, &out, env)
	if code != 0 || strings.Contains(out.String(), "sudo") || strings.Contains(out.String(), "export") {
		t.Fatalf("exit code %d, or advice for a host:\n%s", code, &out)
	}

	for _, name := range []string{"enrolment/enrolment.json", "enrolment/tokens/management.token", "founding"} {
		if _, err := os.Stat(filepath.Join(root, "var/lib/muster", name)); err != nil {
			t.Errorf("the volume lacks a file: %v", err)
		}
	}

	ticket, err := enroll.ParseTicket(regexp.MustCompile(enroll.TicketPrefix + `\S+`).FindString(out.String()))
	if want := []string{"server1:8300"}; err != nil || !slices.Equal(ticket.Servers, want) {
		t.Errorf("the invitation names %v (%v), want %v", ticket.Servers, err, want)
	}
}

func TestInitRefusesWrongServerAddresses(t *testing.T) {
	m := newMachine(t, nil)
	m.run("init -server-addr http://server1", "", 2, "is no address")
	m.run("init -server-addr a -server-addr b", "", 2, "more than once")
	m.run("init", "", 0, "is the first server")
}
