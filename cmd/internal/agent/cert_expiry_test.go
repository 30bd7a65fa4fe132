package agent

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/consensus/certs"
)

func TestExpiryNotices(t *testing.T) {
	var out bytes.Buffer
	var notice expiryNotice
	expiry := time.Date(2030, 1, 1, 0, 0, 30, 0, time.UTC)
	for now := expiry.Add(-40*24*time.Hour + time.Second); now.Before(expiry.Add(3 * time.Hour)); now = now.Add(time.Minute) {
		notice.log(slog.New(slog.NewTextHandler(&out, nil)), "https", expiry, now)
	}
	if soon, over := strings.Count(out.String(), "expires soon"), strings.Count(out.String(), "has expired"); soon != 30 || over != 3 {
		t.Errorf("%d warnings and %d errors, want one a day and one an hour", soon, over)
	}
}

// The certificate of a client expires while its feed is open.
func TestLongExpiredCertificate(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t)
	ca.issue("s1", certs.RoleServer)
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	server := c.start(setup{name: "s1", dataDir: t.TempDir(), files: ca.files("s1")})
	c.awaitStable()
	c.external("web", "192.0.2.1")
	ca.issueFor("c1", certs.RoleClient, 10*time.Second)
	client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: ca.files("c1")})
	client.resolves("before the expiry", "web.service.consul", "192.0.2.1")
	logs := func(text string) {
		t.Helper()
		await(t, text, func() error {
			if !strings.Contains(client.log.String(), text) {
				return errors.New("is not in the log")
			}
			return nil
		})
	}
	logs("the certificate expires soon")
	lockedOut := func() {
		t.Helper()
		client.shows("/v1/health/ready", 503, "the certificate of the server port expired")
		client.shows("/v1/dns/explain?name=web", 200, `"Stale":true`)
		client.resolves("after the expiry", "web.service.consul", "192.0.2.1")
	}
	lockedOut()
	eventually(t, "the catalog tells", catalog.NoServerOutput, func() string { return server.node.State.Snapshot().Check("c1", catalog.SerfHealth).Output })

	if err := client.Close(); err != nil {
		t.Fatal(err)
	}
	delete(c.by, "c1")
	client = c.restartInPlace(client)
	lockedOut()
	logs("the certificate has expired")
	if _, err := client.Reload(); err != nil {
		t.Errorf("a reload with the same files: %v", err)
	}

	ca.issue("c1", certs.RoleClient)
	if _, err := client.Reload(); err != nil {
		t.Fatal(err)
	}
	client.shows("/v1/health/ready", 200, "ready")
	client.shows("/v1/dns/explain?name=web", 200, `"Stale":false`)
}

// The leader's certificate expires. The others elect another leader, so check results keep flowing.
func TestLongExpiredLeaderCertificate(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t)
	c := secureCluster(t, ca)
	old := c.by["s1"]
	c.kill(old)
	ca.issueFor("s1", certs.RoleServer, 10*time.Second)
	old = c.restartInPlace(old)
	c.await("s1 leads", func() error {
		if leader := c.leader(); leader != old && !old.certs.rpc.Expired() {
			return errors.Join(errors.New("not yet"), leader.node.Replica.TransferLeadership(t.Context(), old.node.ID))
		}
		return nil
	})
	old.shows("/v1/health/ready", 503, "expired")
	eventually(t, "another leader marks its node", catalog.NoServerOutput, func() string { return c.by["c1"].node.State.Snapshot().Check("s1", catalog.SerfHealth).Output })
	c.by["c1"].mustPut("/v1/kv/a", "1")

	ca.issue("s1", certs.RoleServer)
	if _, err := old.Reload(); err != nil {
		t.Fatal(err)
	}
	old.shows("/v1/health/ready", 200, "ready")
	old.shows("/v1/kv/a?stale&raw", 200, "1")
}
