package enroll

import (
	"cmp"
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
)

func TestWhatWaitingCanCure(t *testing.T) {
	const down = "10.0.0.1:8309"
	otherCA := strings.Repeat("0", 64)

	for name, row := range map[string]struct {
		servers    []string
		ca, secret string
		noLeader   bool
		want       bool
	}{
		"the server is down":                    {servers: []string{down}, want: true},
		"no leader":                             {servers: []string{serverAddr}, noLeader: true, want: true},
		"another cluster":                       {servers: []string{serverAddr}, ca: otherCA},
		"another cluster, and a server is down": {servers: []string{serverAddr, down}, ca: otherCA, want: true},
		"a refusal, and a server is down":       {servers: []string{down, serverAddr}, secret: "wrong"},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				ticket := c.founding.Clients
				ticket.Servers = row.servers
				ticket.CA = cmp.Or(row.ca, ticket.CA)
				ticket.Secret = cmp.Or(row.secret, ticket.Secret)
				c.follower.Store(row.noLeader)

				_, err := c.enroll("web1", ticket)
				if err == nil || IsTemporary(err) != row.want {
					t.Errorf("got %v, want an error with IsTemporary = %t", err, row.want)
				}
			})
		})
	}
}

func TestAHangingHandshakeNamesTheMTUAndIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, silent := net.Pipe()
		defer silent.Close()
		c := client{dial: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}

		_, err := c.ask(t.Context(), serverAddr, request{})
		if !IsTemporary(err) || !strings.Contains(err.Error(), "MTU") {
			t.Errorf("got %v, want a temporary error that names the MTU", err)
		}
	})
}

func TestWaitingForAName(t *testing.T) {
	for steps, waits := range map[string]bool{
		"a runs": false, "a dies": true, "a leaves": true, "fixed dies": true, "s1 dies": false,
	} {
		t.Run(steps, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				newFleet(c).do(steps)
				name := strings.Fields(steps)[0]

				for attempt := range maxFailures + 2 { // waiting uses up no attempts
					_, err := c.enroll(name, c.founding.Clients)
					if err == nil || IsTemporary(err) != waits {
						t.Fatalf("attempt %d: got %v, want an error with IsTemporary = %t", attempt, err, waits)
					}
				}
			})
		})
	}
}
