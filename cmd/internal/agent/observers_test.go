package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// probing returns a config file that enables external probes of the given networks.
func probing(networks string) map[string]string {
	return map[string]string{"probing.json": `{"external_probes": {"enabled": true, "allow_networks": [` + networks + `]}}`}
}

// probedPort accepts connections until it is closed, and counts them.
type probedPort struct {
	net.Listener
	accepted atomic.Int64
	done     chan struct{}
}

func newProbedPort(t testing.TB) *probedPort {
	t.Helper()
	l := listenOn(t, "target")
	e := &probedPort{Listener: l, done: make(chan struct{})}
	go func() {
		defer close(e.done)
		for {
			conn, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				e.accepted.Add(1)
				conn.Close()
			}
		}
	}()
	t.Cleanup(e.end)
	return e
}

func (e *probedPort) end() { e.Close(); <-e.done }

// target registers a service on a node without an agent, with a check for the given number of observers.
func (c *testCluster) target(name, at string, observers int) {
	c.t.Helper()
	c.running()[0].put("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "192.0.2.7", "NodeMeta": {"external-node": "true"},
		"Service": {"Service": %q, "Port": 80},
		"Check": {"Name": "up", "ServiceID": %q, "Status": "critical", "Definition": {"TCP": %q, "Interval": "100ms", "Timeout": "1s", "Observers": %d}}}`,
		"ext-"+name, name, name, at, observers))
}

// observing waits until exactly want agents report on a target, and returns their names.
func (c *testCluster) observing(name string, want int) (by []string) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s is observed by %d", name, want), func() error {
		by = nil
		for _, o := range c.running()[0].node.State.Snapshot().Observations("ext-"+name, "up") {
			by = append(by, o.Observer)
		}
		if len(by) != want {
			return fmt.Errorf("by %v", by)
		}
		return nil
	})
	return by
}

// When an observer dies, other agents take over its targets and detect their failures.
func TestTargetsOutliveTheirObserver(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: probing(`"10.0.0.0/8"`)}.startCluster(t, 3, 1)
		var ends []*probedPort
		for i := range 6 {
			ends = append(ends, newProbedPort(t))
			c.target(fmt.Sprintf("t%d", i), ends[i].Addr().String(), 1)
		}
		observer := ""
		for i := range ends {
			name := fmt.Sprintf("t%d", i)
			c.everywhere("it passes", name+".service.consul", "192.0.2.7")
			if by := c.observing(name, 1); i == 0 {
				observer = by[0]
			}
		}
		c.kill(c.by[observer])
		c.awaitDead(observer)
		for i := range ends {
			name := fmt.Sprintf("t%d", i)
			if by := c.observing(name, 1); by[0] == observer {
				t.Errorf("%s is still observed by %s", name, observer)
			}
			c.everywhere("it passes all the while", name+".service.consul", "192.0.2.7")
		}
		ends[0].end()
		c.everywhere("its new observer sees it fail", "t0.service.consul", "")
		c.everywhere("the others are well", "t1.service.consul", "192.0.2.7")
		// Only the observer knows the transitions.
		by := c.observing("t0", 1)[0]
		for _, a := range c.running() {
			now, sees := a.registrar.Observed("ext-t0", "up")
			if sees != (a == c.by[by]) {
				t.Errorf("%s knows of the target: %v; %s observes it", a.config().NodeName, sees, by)
			}
			last := catalog.Transition{}
			if n := len(now.Transitions); n > 0 {
				last = now.Transitions[n-1]
			}
			if sees && (now.Status != catalog.Critical || last.From != catalog.Passing || last.To != catalog.Critical || last.Reason == "") {
				t.Errorf("%s remembers %+v", by, now)
			}
		}
	})
}

// One wrong observer out of three changes no answer.
func TestOneObserverLies(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: probing(`"10.0.0.0/8"`)}.startCluster(t, 3, 0)
		end := newProbedPort(t)
		c.target("db", end.Addr().String(), 3)
		c.everywhere("it passes", "db.service.consul", "192.0.2.7")
		honest := func(s catalog.Status) {
			t.Helper()
			c.await("s1 and s2 see it "+string(s), func() error {
				for _, name := range []string{"s1", "s2"} {
					if o := c.by[name].node.State.Snapshot().Observation("ext-db", "up", name); o == nil || o.Status != s {
						return fmt.Errorf("%s: %+v", name, o)
					}
				}
				return nil
			})
		}
		honest(catalog.Passing)
		c.observing("db", 3)
		liar := c.by["s3"]
		defined := liar.node.State.Snapshot().Check("ext-db", "up").DefinedIndex
		lie := func(s catalog.Status) {
			t.Helper()
			say := &command.Observe{Node: "ext-db", CheckID: "up", Observer: "s3", Defined: defined, Status: s, Output: "believe me"}
			if res, err := liar.forwarder.Apply(t.Context(), say); err != nil || !res.OK {
				t.Fatalf("%+v %v", res, err)
			}
			applied := c.leader().node.State.Applied()
			c.await("everybody has heard it", func() error {
				for _, a := range c.running() {
					if at := a.node.State.Applied(); at < applied {
						return fmt.Errorf("%s is at %d of %d", a.name, at, applied)
					}
				}
				return nil
			})
		}
		lie(catalog.Critical)
		if output := liar.explain("name=db.service.consul"); !strings.Contains(fmt.Sprint(output.Names[0].Considered[0].Checks[0].Observers), "{s3 critical believe me true}") {
			t.Errorf("its dissent does not show: %+v", output.Names[0].Considered[0].Checks[0].Observers)
		}
		for range 20 {
			lie(catalog.Critical)
			for _, a := range c.running() {
				if got := a.lookup("db.service.consul"); got != "192.0.2.7" {
					t.Fatalf("%s answers %q", a.name, got)
				}
			}
		}
		end.end()
		honest(catalog.Critical)
		c.everywhere("two of three see it fail", "db.service.consul", "")
		for range 20 {
			lie(catalog.Passing)
			for _, a := range c.running() {
				if got := a.lookup("db.service.consul"); got != "" {
					t.Fatalf("%s answers %q", a.name, got)
				}
			}
		}
	})
}

// An ordinary service's check can be observed by its own agent and by others.
func TestOthersObserveToo(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: probing(`"10.0.0.0/8"`)}.startCluster(t, 3, 0)
		end := newProbedPort(t)
		c.by["s1"].want("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name": "web", "Address": "192.0.2.8",
		"Check": {"TCP": %q, "Interval": "100ms", "Observers": 3}}`, end.Addr()), 200, "")
		c.everywhere("it passes", "web.service.consul", "192.0.2.8")
		c.await("all three say what they see", func() error {
			if n := len(c.by["s2"].node.State.Snapshot().Observations("s1", "service:web")); n != 3 {
				return fmt.Errorf("%d do", n)
			}
			return nil
		})
		end.end()
		c.everywhere("it fails", "web.service.consul", "")
	})
}

// An agent probes for others only if that is enabled, and only in the allowed networks.
func TestProbingForOthersIsOptIn(t *testing.T) {
	end := newProbedPort(t)
	register := fmt.Sprintf(`{"Node": "ext", "Address": "192.0.2.7", "Check": {"Name": "up", "Definition": {"TCP": %q, "Interval": "100ms"}}}`, end.Addr())
	off := startAgent(t, "", nil)
	off.put("/v1/catalog/register", register)
	away := startAgent(t, "", probing(""))
	away.put("/v1/catalog/register", register)
	testwait.NoError(t, "the agent explains why it does not probe", func() error {
		if o := away.node.State.Snapshot().Observation("ext", "up", "n1"); o == nil || o.Status != "" || o.Output == "" {
			return fmt.Errorf("it says %+v", o)
		}
		return nil
	})
	for _, a := range []*testAgent{off, away} {
		if k := a.node.State.Snapshot().Check("ext", "up"); k.Status != catalog.Critical {
			t.Errorf("the check is %s", k.Status)
		}
	}
	if n := end.accepted.Load(); n != 0 {
		t.Errorf("the target was probed %d times", n)
	}
	var shown []struct{ Definition map[string]any }
	_, text := off.call("GET", "/v1/health/node/ext", "")
	if err := json.Unmarshal([]byte(text), &shown); err != nil || len(shown) != 1 || shown[0].Definition["Interval"] != "100ms" {
		t.Errorf("shown as %+v, %v", shown, err)
	}
	off.want("PUT", "/v1/catalog/register", `{"Node": "x", "Address": "192.0.2.1", "Check": {"Name": "c", "Definition": {"Args": ["/bin/true"], "Interval": "1s"}}}`, 200, "true")
	if _, text := off.call("GET", "/v1/health/node/x", ""); !strings.Contains(text, `"NotProbed":"args: other agents cannot probe a script check`) {
		t.Errorf("a check that nobody can probe: %s", text)
	}
}
