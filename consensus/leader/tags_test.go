package leader

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/consensus/liveness"
)

// roleCluster has the instance db on the clients a and b, and on the server s.
type roleCluster struct {
	state   *state.State
	overlay *state.Overlay

	mu     sync.Mutex
	silent map[string]time.Time
}

func (c *roleCluster) Apply(_ context.Context, cmd command.Command) (command.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Apply(c.state.Applied()+1, cmd)
}

func (c *roleCluster) PausedFor() time.Duration { return 0 }

func (c *roleCluster) SilentSince(node string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.silent[node]
}

// play takes a step such as "a dead", "3s" or "b holds".
func (c *roleCluster) play(t *testing.T, step string) {
	if d, err := time.ParseDuration(step); err == nil {
		time.Sleep(d)
		return
	}
	node, what, _ := strings.Cut(step, " ")
	r := &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}}
	switch what {
	case "holds":
		if !c.state.Snapshot().Instance(node, "db").HasTag("primary") {
			t.Fatalf("%s lacks the tag", node)
		}
	case "waits":
		if c.state.Snapshot().Instance(node, "db").HasTag("primary") {
			t.Fatalf("%s has the tag", node)
		}
	case "crashes", "crashed-earlier":
		rule := catalog.TagRule{Tag: "primary", Exclusive: true, Failing: true, Down: true, PassedIndex: c.state.Applied()}
		if what == "crashed-earlier" {
			rule.PassedIndex = 1
		}
		r.Instance = &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{rule}}
	case "announces":
		c.overlay.Set([]state.Exclusion{{Node: node, ID: "db", Kind: state.Untagged, Tag: "primary"}})
	case "serves":
		r.Instance = &catalog.Instance{ID: catalog.ServersService, Name: catalog.ServersService}
	case "claims", "promoted", "resigns":
		rule := catalog.TagRule{Tag: "primary", Exclusive: true, Failing: what == "resigns", Promoted: what == "promoted"}
		r.Instance = &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{rule}}
	case "critical", "passing":
		r.Checks = []*catalog.Check{{ID: "up", ServiceID: "db", Status: catalog.Status(what)}}
	default:
		r.Checks = []*catalog.Check{health.NodeCheck(node, catalog.Condition(what))}
		c.mu.Lock()
		c.silent[node] = time.Now()
		c.mu.Unlock()
	}
	if _, err := c.Apply(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}

func TestWhenARivalGetsATag(t *testing.T) {
	for name, script := range map[string]string{
		"a host dies":              "b promoted, 2s, a dead, 4.9s, a holds, 0.4s, b holds",
		"a check fails":            "b claims, 1s, a critical, 4.9s, a holds, 0.4s, b holds",
		"failures do not add up":   "b claims, a critical, 4s, a passing, 1s, a critical, 4s, a passing, 1m, a holds",
		"a short absence":          "b claims, a dead, 4s, a unsynced, 3s, a alive, 1m, a holds",
		"a quick promotion":        "b promoted, 1s, a dead, 0.3s, b holds",
		"a quick restart":          "b claims, 1s, a dead, 4s, a holds",
		"the grace is over":        "a dead, 1m, b claims, 0.3s, b holds",
		"an outage":                "b claims, a dead, b dead, 36s, b alive, 14s, a alive, 1m, a holds",
		"a death during an outage": "b claims, a dead, b dead, 36s, b alive, 14s, a holds, 2s, b holds",
		"a rival on the server":    "s claims, a dead, b dead, 25s, b alive, 14s, a holds, 2s, s holds",
		"the last client dies":     "s claims, b dead, 1m, a dead, 29s, a holds, 2s, s holds",
		"the rival comes after it": "b dead, a dead, 1m, s claims, 0.3s, s holds",
		"a blocked port":           "b claims, a announcing, 1m, a announces, 4.9s, a holds, 1s, b holds",
	} {
		t.Run(name, func(t *testing.T) { playRoles(t, roleStart+script) })
	}
}

func TestWhenARivalGetsTheTagOfABrokenClaim(t *testing.T) {
	for name, script := range map[string]string{
		"a crash":                "b claims, 1s, a crashes, 4.9s, b waits, 0.4s, b holds",
		"a denial":               "b claims, 1s, a resigns, 4.9s, b waits, 0.4s, b holds",
		"breaks do not add up":   "b claims, a crashes, 4s, a claims, 1s, a crashes, 4s, a claims, 1m, a holds",
		"the rival comes later":  "a crashes, 3s, b claims, 1.9s, b waits, 0.4s, b holds",
		"the grace is over":      "a crashes, 1m, b claims, 0.3s, b holds",
		"a return without rival": "a crashes, 1m, a claims, 1s, b claims, a crashes, 4.9s, b waits, 0.4s, b holds",
		"the host dies too":      "b claims, a crashes, 2s, a dead, 2.9s, b waits, 0.4s, b holds",
		"it broke in an absence": "b claims, a announcing, 1m, a crashes, a alive, 14s, b waits, 2s, b holds",
	} {
		t.Run(name, func(t *testing.T) { playRoles(t, roleStart+script) })
	}

	t.Run("it broke without a leader", func(t *testing.T) {
		playRoles(t, "a alive, b alive, a claims, b claims, elect, a crashed-earlier, 14s, b waits, 2s, b holds")
	})
}

// roleStart leaves a as the holder, and b as a replica.
const roleStart = "elect, s serves, s alive, a alive, b alive, a claims, b resigns, 1s, "

// playRoles takes the steps of a script. The leader's clock runs from the step "elect" on.
func playRoles(t *testing.T, script string) {
	synctest.Test(t, func(t *testing.T) {
		s := state.New()
		c := &roleCluster{state: s, overlay: state.NewOverlay(s), silent: map[string]time.Time{}}
		if _, err := c.Apply(t.Context(), &command.SetLevel{Level: catalog.Level}); err != nil {
			t.Fatal(err)
		}

		clock := &tagClock{
			applier: c, snapshot: s.Snapshot, exclusions: c.overlay.Exclusions, silence: c, log: slog.New(slog.DiscardHandler),
			limits: func() liveness.Limits {
				return liveness.Limits{Silence: liveness.DefaultSilence, Serving: 5 * time.Second, CutOff: 30 * time.Second}
			},
		}
		for step := range strings.SplitSeq(script, ", ") {
			if step != "elect" {
				c.play(t, step)
				continue
			}
			go clock.run(t.Context())
			synctest.Wait()
		}
	})
}
