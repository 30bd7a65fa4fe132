package simulation

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The step here follows "The room of a service" in reference/load.md. The model knows no limits, so the step removes all
// that it has registered before anybody is asked about the catalog again.

// floodLimit is the limits.max_data_bytes that one server gets during a flood. A service's room is a quarter of it.
const floodLimit = 16 << 20

// flood lowers the limit of the server To, and registers large instances of one service at an agent until they are refused.
func (c *cluster) flood(s plan.Step) bool {
	h, server := c.calmAgent(s.At), c.calmAgent(s.To)
	if h == nil || server == nil || h.Datacenter != model.Home || !server.homeServer() || !c.world.AllCurrent() {
		return false
	}

	limitFile := filepath.Join(server.configDir(), "limit.json")
	must(os.WriteFile(limitFile, []byte(jsonOf(object{"limits": object{"max_data_bytes": floodLimit}})), 0o600))
	c.reloadLimit(server)
	if room := h.storage()["room"]; room != fmt.Sprint(floodLimit/4) {
		broken("the lowest room of all servers applies", "%s has the room %q after a reload of %s", h.Label, room, server.Label)
	}

	// Each instance takes 1.3 MB, so the fourth has no room.
	for n, want := range []int{http.StatusOK, http.StatusOK, http.StatusOK, http.StatusInsufficientStorage} {
		if r := h.call("PUT", "/v1/catalog/register", floodInstance("flooded", n, 100_000, "passing")); r.status != want {
			broken("a service fills its room, and no more", "instance %d at %s: %v, want status %d", n, h.Label, r, want)
		}
	}
	h.demand("PUT", "/v1/catalog/register", floodInstance("flooded", 0, 100_000, "critical"))
	h.demand("PUT", "/v1/catalog/register", floodInstance("honest", 0, 10, "passing"))

	time.Sleep(time.Second)
	if err := c.accountsEqual(); err != nil {
		broken("all agents count the same bytes", "%v", err)
	}

	for _, node := range []string{"flooded", "honest"} {
		h.demand("PUT", "/v1/catalog/deregister", jsonOf(object{"Node": node}))
	}
	must(os.Remove(limitFile))
	c.reloadLimit(server)
	return true
}

// reloadLimit reloads a server, and waits until the leader has heard of its limit.
func (c *cluster) reloadLimit(server *host) {
	server.demand("PUT", "/v1/agent/reload", "")
	c.world.Reloaded(server.Host)
	time.Sleep(3 * time.Second)
}

// floodInstance returns the registration of an external instance with one tag and ten checks.
func floodInstance(node string, n, tagBytes int, status string) string {
	id := fmt.Sprint("flood-", n)

	var checks []object
	for k := range 10 {
		checks = append(checks, object{"CheckID": fmt.Sprint(id, "-", k), "Name": "check", "ServiceID": id, "Status": status})
	}

	service := object{"ID": id, "Service": "flood", "Tags": []string{strings.Repeat("t", tagBytes)}}
	return jsonOf(object{"Node": node, "Address": "10.9.9.9", "Service": service, "Checks": checks})
}

// storage returns what `muster info` shows about stored data.
func (h *host) storage() map[string]string {
	self, _ := decode[struct{ Stats map[string]map[string]string }](h.call("GET", "/v1/agent/self", ""))
	return self.Stats["storage"] // it is nil without an answer, which equals no other agent's
}

// accountsEqual returns an error unless all agents of dc1 have the same room, and agree on who takes the most of it.
// Some of them have applied every change, and others have started from a snapshot or from a saved copy.
func (c *cluster) accountsEqual() error {
	var first *host
	var want string
	for _, h := range c.observers() {
		if h.Datacenter != model.Home {
			continue
		}

		figures := h.storage()
		got := fmt.Sprintf("%q takes %s of %s", figures["fullest_service"]+figures["fullest_node"], figures["fullest"], figures["room"])
		if first == nil {
			first, want = h, got
		}
		if got != want || figures["room"] == "" {
			return fmt.Errorf("at %s, %s. At %s, %s", h.Label, got, first.Label, want)
		}
	}
	return nil
}
