package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The invitation for servers comes first in the output of init. A client that took it would get all secrets.
func TestInvitationsPastedAtThePrompt(t *testing.T) {
	t.Parallel()
	setUp := func(command, dir string) *exec.Cmd {
		return exec.Command(binary(t), command, "-config-dir", dir, "-data-dir", filepath.Join(dir, "data"), "-bind", "127.0.0.1", "-node", "n1")
	}

	printed, err := setUp("init", t.TempDir()).Output()
	if err != nil {
		t.Fatal(err)
	}
	both := regexp.MustCompile(`muster1_\S+`).FindAllString(string(printed), -1)
	servers, clients := both[0], both[1]

	// The host is set up as a server, so this refusal shows that it has read the invitation.
	const read = "the invitation is for a client"

	for _, tc := range []struct{ name, pasted, want string }{
		{"one invitation", clients + "\n", read},
		{"one invitation and other text", clients + "\n\nThe management token is in a file.\n", read},
		{"both", servers + "\n" + clients + "\n", "has 2 invitations"},
		{"both without a last line feed", servers + "\n" + clients, "has 2 invitations"},
		{"both in JSON", `"Server": "` + servers + "\",\n" + `"Client": "` + clients + "\"\n", "has 2 invitations"},
		{"the output of init", string(printed), "has 2 invitations"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "a.json"), []byte(`{"server": true}`), 0o600); err != nil {
				t.Fatal(err)
			}
			user, program := openTerminal(t)
			if _, err := user.WriteString(tc.pasted); err != nil {
				t.Fatal(err)
			}

			cmd := setUp("enroll", dir)
			cmd.Stdin = program
			if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), tc.want) {
				t.Errorf("got %v and %q, want %q", err, out, tc.want)
			}
		})
	}
}
