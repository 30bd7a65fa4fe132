//go:build linux

package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// incident is one row of the table of availability zones. Each fault hits zone b.
type incident struct {
	name     string
	leader   string  // the zone of the leader
	limit    float64 // for the percentage of lost requests, with prefer_reachable
	harmless bool    // no answer may ever lack an instance
	request  func(h *host, n int) bool
	fault    func(*cluster)
}

const (
	zoneNames      = "abc"
	clientsPerZone = 2
	faultTime      = 40 * second
	// wholeLimit is how long answers may lack an instance after the network has healed.
	wholeLimit = 10 * second
	// percentSlack widens the limits for lost requests.
	percentSlack = 3
)

func incidents() []incident {
	cutOff := func(c *cluster) { c.cut(c.zone("b"), c.zone("ac")) }

	return []incident{
		{name: "a zone is cut off", leader: "a", limit: 6, request: callService, fault: cutOff},
		{name: "a zone is cut off with the leader", leader: "b", limit: 6, request: callService, fault: cutOff},
		{name: "a zone sends, and receives nothing", leader: "a", limit: 6, request: callService, fault: func(c *cluster) {
			c.lose(100, c.zone("ac"), c.zone("b"))
		}},
		{name: "two zones cannot reach each other", leader: "c", limit: 5, request: callService, fault: func(c *cluster) {
			c.cut(c.zone("a"), c.zone("b"))
		}},
		{name: "25 % loss to and from a zone", leader: "a", limit: 5, request: callService, fault: func(c *cluster) {
			c.lose(25, c.zone("b"), c.zone("ac"))
			c.lose(25, c.zone("ac"), c.zone("b"))
		}},
		{name: "2 % loss within and between zones", leader: "a", limit: 2, harmless: true, request: callService, fault: func(c *cluster) {
			c.lose(2, c.all, c.all)
		}},
		{name: "a zone flaps, 4 s of every 8", leader: "a", limit: 12, request: callService, fault: func(c *cluster) {
			c.during(faultTime, func() {
				cutOff(c)
				c.sleep(4 * second)
				c.heal()
				c.sleep(4 * second)
			})
		}},
		{name: "a zone loses power", leader: "a", limit: 3, request: callService, fault: func(c *cluster) {
			c.vanish(c.zone("b")...)
		}},
		{name: "keys: a zone's server is cut off, and the leader stalls", leader: "c", limit: 3, request: readKeys, fault: leaderStalls},
	}
}

// leaderStalls cuts a server off from its peers. When the clients have left it, the leader stalls twice.
func leaderStalls(c *cluster) {
	c.cut(c.zone("b")[:1], c.servers)
	for range 2 {
		c.sleep(13 * second)
		c.freeze(c.zone("c")[0], 900*time.Millisecond)
	}
}

// zoneLayout has a server and two clients in each zone. web runs in all zones, and api in b and c.
func zoneLayout(prefer string) layout {
	l := layout{clients: len(zoneNames) * clientsPerZone}
	if prefer == "local" {
		l.answerSize = clientsPerZone
	}

	l.configure = func(h *host, n int) {
		h.zone = string(zoneNames[(n-1)%len(zoneNames)])

		settings := h.agent.Settings
		preferences := map[string]bool{}
		if prefer == "local" {
			preferences["prefer_local"] = true
		}
		if prefer != "reachable" && !h.otherRelease { // the other program may not know the key
			preferences["prefer_reachable"] = false
		}

		settings["dns_config"] = preferences
		if prefer == "local" || !h.otherRelease {
			settings["locality"] = map[string]string{"region": "eu", "zone": h.zone}
		}
		if !h.server && h.zone != "a" {
			settings["services"] = []any{service("api")}
		}
	}
	return l
}

// zone returns the hosts of some zones. The servers come first.
func (c *cluster) zone(names string) []*host {
	return slices.DeleteFunc(slices.Clone(c.all), func(h *host) bool { return !strings.Contains(names, h.zone) })
}

// lose drops a share of the packets in one direction.
func (c *cluster) lose(percent int, from, to []*host) {
	rule := "iifname " + ports(from) + " oifname " + ports(to)
	if percent < 100 {
		rule += fmt.Sprint(" ether type ip numgen random mod 100 < ", percent)
	}
	c.check(c.bridge.drop(rule))
}

// moveLeader makes a server the leader.
func (c *cluster) moveLeader(to *host) {
	c.await("the leader to move", func() bool {
		if c.leader() == to {
			return true
		}

		self, err := call[struct{ Config struct{ NodeID string } }](to, http.MethodGet, "/v1/agent/self", "")
		if err == nil {
			// This fails while the server has no vote yet. The next round tries again.
			_, _ = call[any](to, http.MethodPost, "/v1/operator/raft/transfer-leader?id="+self.Config.NodeID, "")
		}
		c.sleep(2 * second)
		return false
	})
}

func (i incident) measure(ctx context.Context, o *options, dir string) row {
	c := &cluster{}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	defer c.close()

	if err := c.start(o, dir, zoneLayout(o.prefer)); err != nil {
		return row{text: "cannot start: " + err.Error()}
	}
	c.moveLeader(c.zone(i.leader)[0])

	began := time.Now()
	callers := startCallers(c.ctx, c.clients, i.request, faultTime)
	i.fault(c)
	c.sleep(time.Until(began.Add(faultTime)))

	healed := c.heal()
	alive := without(c.clients, c.vanished...)
	lost := callers.percentLost(alive)
	c.sleep(time.Until(healed.Add(wholeLimit + slack + second)))

	if err := context.Cause(c.ctx); err != nil {
		return row{text: "failed: " + err.Error()}
	}

	r := row{good: true}
	judged := o.prefer == "reachable" && o.other == ""
	limit := i.limit
	if o.wide {
		limit += percentSlack
	}
	r.text = r.cell(fmt.Sprintf("%.1f %%", lost), !judged || lost <= limit) + " | "

	switch {
	case o.prefer == "local": // its answers always lack the other zones
		r.text += "-"
	case i.harmless:
		thin := missing(alive, began, alive)
		r.text += r.cell(seconds(thin), !judged || thin == 0)
	default:
		thin := missing(alive, healed, alive)
		r.text += r.cell(seconds(thin), !judged || o.inTime(thin, wholeLimit))
	}
	return r
}
