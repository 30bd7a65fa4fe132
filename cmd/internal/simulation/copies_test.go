package simulation

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The step here follows "Other datacenters" in reference/acls.md. A datacenter from an invitation copies the tokens of dc1, so all
// other steps there use copies, in any weather.

// copies reports whether a host's datacenter copies tokens.
func (c *cluster) copies(h *host) bool { return c.Enrolled && h.Datacenter != model.Home }

// roam creates a token at one agent, uses it in both datacenters, and revokes it.
func (c *cluster) roam(s plan.Step) bool {
	h, remote := c.calmAgent(s.At), c.calmAgent("r1")
	if h == nil || remote == nil || !c.copies(remote) {
		return false
	}
	c.resumeCopying(remote)
	token := parsed[struct{ AccessorID, SecretID string }](h.demand("PUT", "/v1/acl/token", `{}`))
	reaches := func(promise string, status int) {
		for _, dc := range []string{model.Home, model.Remote} {
			if r := h.callWith(token.SecretID, "GET", "/v1/acl/token/self?dc="+dc, ""); r.status != status {
				broken(promise, "in %s, asked at %s: %v", dc, h.Label, r)
			}
		}
	}
	reaches("a new token is valid in all datacenters", http.StatusOK)
	if r := remote.demand("GET", "/v1/acl/tokens", ""); strings.Contains(r.body, token.SecretID) {
		broken("secrets stay secret", "%s has the secret of a copy: %v", model.Remote, r)
	}
	h.demand("DELETE", "/v1/acl/token/"+token.AccessorID, "")
	time.Sleep(time.Second)
	reaches("a revocation arrives within a second", http.StatusForbidden)
	return true
}

// resumeCopying waits until the copies are current. After a restore or recovery of dc1, it does what the status advises.
func (c *cluster) resumeCopying(remote *host) {
	c.await("the copies of tokens become current", time.Minute, func() error {
		status, err := decode[struct {
			Running          bool
			LastErrorMessage string
		}](remote.call("GET", "/v1/acl/replication", ""))
		if err != nil || status.Running {
			return err
		}
		if strings.Contains(status.LastErrorMessage, "copying has paused") {
			remote.call("PUT", "/v1/acl/replication", fmt.Sprintf(`{"Primary": %q, "Force": true}`, model.Home)) // the next status shows the result
		}
		return fmt.Errorf("%+v", status)
	})
}

// awaitTokenCopies waits until dc2 has exactly the policies, roles and tokens of dc1, if it copies them.
func (c *cluster) awaitTokenCopies() {
	remote := c.answering("r1")
	if remote == nil || !c.copies(remote) {
		return
	}
	c.resumeCopying(remote)
	c.await("the copies of tokens equal their originals", 5*time.Second, func() error {
		servers := slices.DeleteFunc(c.named("servers"), func(h *host) bool { return !h.answers() })
		if got, want := aclRowsAt(remote).those(aclRow.copied), aclRowsAt(servers[0]).those(aclRow.global); got != want {
			return errors.New(difference(got, want))
		}
		return nil
	})
}
