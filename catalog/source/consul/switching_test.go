package consul

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// switchingHost plays the host h, which has the services api and db in Consul, and the sync between both clusters.
type switchingHost struct {
	t              *testing.T
	muster, consul *table
	pull, push     serviceCopier
	now            time.Time
}

func newSwitchingHost(t *testing.T) *switchingHost {
	h := &switchingHost{t: t, muster: newTable(t), consul: newTable(t), now: time.Now()}
	h.consul.set("h 10.0.0.1 api:80 db:5432")
	h.muster.set("h 10.0.0.1")
	h.electLeader()
	h.sync()
	return h
}

func (h *switchingHost) electLeader() {
	muster := &musterSide{applyTo{h.muster}, h.muster.state.Snapshot}
	consul := &musterSide{applyTo{h.consul}, h.consul.state.Snapshot}
	report := func(_ int, err error) {
		if err != nil {
			h.t.Error(err)
		}
	}

	h.pull = serviceCopier{from: consul, to: muster, report: report, direction: func() Direction { return ToMuster("dc1") }}
	h.push = serviceCopier{from: muster, to: consul, report: report, direction: func() Direction { return ToConsul(muster.snapshot()) }}
}

// sync runs two rounds in each direction, and returns the pause after the last one to muster.
func (h *switchingHost) sync() (pause time.Duration) {
	for _, w := range []*serviceCopier{&h.push, &h.pull, &h.push, &h.pull} {
		from, _ := w.from.current()
		to, _ := w.to.current()
		pause, _ = w.round(h.t.Context(), from, to, h.now)
	}
	return pause
}

func (h *switchingHost) take(step string) {
	verb, what, _ := strings.Cut(step, " ")
	switch verb {
	case "mark", "unmark":
		node := *h.muster.state.Snapshot().Node("h")
		node.Meta = map[string]string{}
		if verb == "mark" {
			node.Meta[MetaSwitching] = h.now.String()
		}
		h.muster.apply(&command.Register{Node: node})
	case "fail":
		write(map[string]*table{"muster": h.muster, "consul": h.consul}[what], nil, health.NodeCheck("h", health.Dead))
	case "start":
		write(map[string]*table{"muster": h.muster, "consul": h.consul}[what], nil, health.NodeCheck("h", health.Alive))
	case "pending":
		h.register(what, catalog.Check{Status: catalog.Critical, Condition: health.Pending})
	case "passing", "critical":
		h.register(what, catalog.Check{Status: catalog.Status(verb)})
	case "expired":
		h.register(what, catalog.Check{Status: catalog.Critical, Type: "ttl", Output: "TTL expired"})
	case "deregister":
		h.muster.drop("h " + what)
	case "leave":
		h.muster.drop("h")
	case "elect":
		h.electLeader()
	case "wait":
		duration, err := time.ParseDuration(what)
		if err != nil {
			h.t.Fatal(err)
		}
		h.now = h.now.Add(duration)
	default:
		h.t.Fatalf("unknown step %q", step)
	}
}

// register plays muster's agent.
func (h *switchingHost) register(service string, c catalog.Check) {
	c.ID = "check:" + service
	c.Name = service
	c.ServiceID = service

	port := map[string]int{"api": 80, "db": 5432}[service]
	write(h.muster, &catalog.Instance{ID: service, Name: service, Port: port, Weights: catalog.DefaultWeights}, &c)
}

func write(to *table, i *catalog.Instance, c *catalog.Check) {
	to.apply(&command.Register{Node: *to.state.Snapshot().Node("h"), SkipNodeUpdate: true, Instance: i, Checks: []*catalog.Check{c}})
}

// answers lists the healthy instances of a side. Copies are marked with ~.
func answers(side *table) string {
	var names []string
	for _, h := range HostsOf(side.state.Snapshot()) {
		for _, i := range h.Instances {
			if h.health(i) == catalog.Critical {
				continue
			}
			names = append(names, map[bool]string{true: "~"}[h.copied(i)]+i.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestAHostThatSwitches(t *testing.T) {
	type step struct{ events, inMuster, inConsul string }

	for name, steps := range map[string][]step{
		"without a mark, a failed agent takes its services out": {
			{"fail muster, fail consul", "", ""},
		},
		"a slow move": {
			{"mark", "~api ~db", "api db ~api ~db"},
			{"fail muster, fail consul", "~api ~db", "~api ~db"},
			{"start muster, pending api, pending db", "~api ~db", "~api ~db"},
			{"passing api", "api ~db", "~api ~db"},
			{"passing db, unmark", "api db", "~api ~db"},
			{"fail muster", "", ""},
		},
		"a move that ends before Consul notices the kill": {
			{"mark, passing api, passing db, unmark", "api db", "api db ~api ~db"},
			{"fail consul", "api db", "~api ~db"},
		},
		"a move that goes back": {
			{"mark, fail consul, passing api", "api ~db", "~api ~db"},
			{"start consul, unmark, deregister api", "~api ~db", "api db"},
		},
		"a failure that muster finds counts at once": {
			{"mark, fail consul, pending api, critical api", "~db", "~db"},
		},
		"a deregistered instance does not come back": {
			{"mark, passing api, deregister api, fail consul", "~db", "~db"},
		},
		"a TTL has expired only because its program reported to Consul": {
			{"expired api, mark, fail consul", "~api ~db", "~api ~db"},
		},
		"a TTL that expires under muster counts": {
			{"mark, fail consul, passing api, expired api", "~db", "~db"},
		},
		"the mark arrives while Consul's agent is away": {
			{"fail consul, mark", "", ""},
			{"start consul, fail consul", "~api ~db", "~api ~db"},
		},
		"muster had an instance before, and restarts slowly": {
			{"passing api, mark, fail consul, fail muster", "~api ~db", "~api ~db"},
			{"start muster", "api ~db", "~api ~db"},
		},
		"muster leaves its cluster while it restarts": {
			{"mark, leave, fail consul", "~api ~db", "~api ~db"},
		},
		"the host dies": {
			{"mark, wait 1m, fail muster, fail consul, wait 119s", "~api ~db", "~api ~db"},
			{"wait 1s", "", ""},
		},
		"a new leader goes on": {
			{"mark, fail muster, fail consul, elect", "~api ~db", "~api ~db"},
		},
		"a new leader brings nothing back": {
			{"mark, fail muster, fail consul, wait 2m, elect", "", ""},
		},
		"a forgotten mark ends, and a new one counts": {
			{"mark, wait 10m", "~api ~db", "api db"},
			{"fail consul", "", ""},
			{"start consul, mark, fail consul", "~api ~db", "~api ~db"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newSwitchingHost(t)
			for _, s := range steps {
				for event := range strings.SplitSeq(s.events, ", ") {
					h.take(event)
					h.sync()
				}

				if got := answers(h.muster); got != s.inMuster {
					t.Errorf("after %s, muster answers with %q, want %q", s.events, got, s.inMuster)
				}
				if got := answers(h.consul); got != s.inConsul {
					t.Errorf("after %s, Consul answers with %q, want %q", s.events, got, s.inConsul)
				}
			}
		})
	}
}

func TestTheSyncWakesUpWhenASwitchRunsOut(t *testing.T) {
	h := newSwitchingHost(t)
	for _, event := range []string{"mark", "fail consul"} {
		h.take(event)
		h.sync()
	}

	h.take("wait 115s")
	if pause := h.sync(); pause != 5*time.Second {
		t.Errorf("the next round is in %v, want 5s", pause)
	}
}
