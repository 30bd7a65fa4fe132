package enroll

import (
	"regexp"
	"testing"
)

func TestInvitationsOnStandardInput(t *testing.T) {
	outputOfInit := newMachine(t, nil).run("init", "", 0, "")
	both := regexp.MustCompile(`muster1_\S+`).FindAllString(outputOfInit, -1)
	servers, clients := both[0], both[1]

	// The host is set up as a server, so this refusal shows that it has read the invitation.
	const read = "the invitation is for a client"

	for _, tt := range []struct{ name, stdin, want string }{
		{"a byte order mark", "\ufeff" + clients + "\r\n", read},
		{"quotes after the summary", "Invitation 1a2b: role client\n\"" + clients + "\"\n", read},
		{"the output of init", outputOfInit, "has 2 invitations"},
		{"only its invitations", servers + "\n" + clients + "\n", "has 2 invitations"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			newMachine(t, map[string]string{"conf/a.json": `{"server": true}`}).run("enroll", tt.stdin, 1, tt.want)
		})
	}
}
