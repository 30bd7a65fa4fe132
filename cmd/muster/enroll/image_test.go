//go:build unix

package enroll

import (
	"errors"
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

func TestInitInTheImageUsesAMountedConfigDirectory(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"proc/self/mountinfo":   "30 20 8:1 /srv/conf /etc/muster.d rw - ext4 /dev/sda1 rw\n",
		"etc/muster.d/own.json": `{"datacenter": "eu"}`,
	} {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}

	env := func(name string) string { return map[string]string{image.StateEnv: "/consul/data"}[name] }
	args := []string{"muster", "init", "-bind", "127.0.0.1", "-node", "n1"}

	var out strings.Builder
	code := console.Program{Commands: undatedCommands, HostRoot: root}.Run(t.Context(), args, nil, &out, &out, env)
	if code != 0 || !strings.Contains(out.String(), "first server of eu") {
		t.Fatalf("exit code %d, or the mounted file was not read:\n%s", code, &out)
	}

	for _, name := range []string{"etc/muster.d/enrolment.json", "consul/data/founding"} {
		if _, err := os.Stat(filepath.Join(root, name)); err != nil {
			t.Errorf("a mount lacks a file: %v", err)
		}
	}
}

func TestInitRefusesWrongServerAddresses(t *testing.T) {
	m := newMachine(t, nil)
	m.run("init -server-addr http://server1", "", 2, "is no address")
	m.run("init -server-addr a -server-addr b", "", 2, "more than once")
	m.run("init", "", 0, "is the first server")
}
