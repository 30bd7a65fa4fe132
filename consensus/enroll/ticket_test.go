package enroll

import (
	"strings"
	"testing"

	"muster/catalog/enrolment"
)

func TestTicketsAsPeopleHaveThem(t *testing.T) {
	ticket := Ticket{Servers: []string{"s1:8300"}, Name: "server", CA: strings.Repeat("a", 64), Role: enrolment.Client, Secret: "k"}
	client := ticket.Text()
	ticket.Role = enrolment.Server
	server := ticket.Text()

	const summary = "Invitation 1a2b: role client, uses 0/any, services any, until 2027-01-05T10:00:00Z\n"

	for _, tt := range []struct{ name, text, mistake string }{
		{"a byte order mark", "\ufeff" + client + "\r\n", ""},
		{"double quotes", `"` + client + `"`, ""},
		{"single quotes", "'" + client + "'\n", ""},
		{"typographic quotes", "“" + client + "”", ""},
		{"after the summary", summary + client + "\n", ""},
		{"before the summary", client + "\n" + summary, ""},
		{"wrapped and in quotes", `"` + client[:50] + "\n  " + client[50:] + `"`, ""},

		{"two invitations", "For servers:\n" + server + "\nFor clients:\n" + client, "has 2 invitations"},
		{"also if the second is cut off", server + "\n" + client[:20], "has 2 invitations"},
		{"also if it is wrapped early", server + "\n" + client[:4] + "\n" + client[4:], "has 2 invitations"},
		{"a part of one", `"` + client[:50] + `"`, "incomplete or damaged"},
		{"only the summary", summary, "not an invitation"},
		{"UTF-16", "\xff\xfem\x00u\x00", "is UTF-16 text"},
	} {
		got, err := ParseTicket(tt.text)

		if tt.mistake == "" && (err != nil || got.Text() != client) {
			t.Errorf("%s: got the error %v, want the client's ticket", tt.name, err)
		}
		if tt.mistake != "" && (err == nil || !strings.Contains(err.Error(), tt.mistake)) {
			t.Errorf("%s: got the error %v, want %q", tt.name, err, tt.mistake)
		}
	}
}
