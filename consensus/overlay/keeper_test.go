package overlay

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/owndelay/delaytest"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// pool is some agents with perfect gossip, and a clock. Each has the instance "db" with the tag "primary".
type pool struct {
	t                         *testing.T
	now                       time.Time
	index                     uint64
	agents                    map[string]*agent
	names                     []string
	announced, membersChanged notify.Notifier
}

// agent is a Keeper, and its Store and Gossip.
type agent struct {
	*pool
	name      string
	keeper    *Keeper
	copy      *state.State
	stale     bool                   // its copy gets no commits
	deaf      []*gossip.Announcement // if not nil, it hears nothing newer
	silence   time.Duration
	status    gossip.Status
	since     time.Time
	instances []*catalog.Instance
	checks    []*catalog.Check
	payload   []byte
	taken     []string // the IDs at the last call of Instances
}

func (a *agent) Unsynced() (_, _ <-chan struct{}) { return nil, nil }
func (a *agent) Changed() <-chan struct{}         { return a.membersChanged.Changed() }
func (a *agent) Silence() time.Duration           { return a.silence }
func (a *agent) Age() time.Duration               { return map[bool]time.Duration{true: time.Hour}[a.stale] }

func (a *agent) Instances() []string {
	ids := append(a.taken, "")
	a.taken = nil
	for _, i := range a.instances {
		a.taken = append(a.taken, i.ID)
	}
	return append(ids, a.taken...)
}

func (a *agent) Instance(id string) *catalog.Instance {
	if at := slices.IndexFunc(a.instances, func(i *catalog.Instance) bool { return i.ID == id }); at >= 0 {
		return a.instances[at]
	}
	return nil
}

func (a *agent) ChecksOf(id string) []*catalog.Check {
	return slices.DeleteFunc(slices.Clone(a.checks), func(c *catalog.Check) bool { return c.ServiceID != id })
}

func (a *agent) Announce(payload []byte) error {
	if !bytes.Equal(payload, a.payload) {
		a.announced.Notify()
	}
	if a.payload = payload; len(payload) > gossip.MaxAnnouncement {
		a.t.Errorf("%s announces %d bytes", a.name, len(payload))
	}
	return nil
}

func (a *agent) Announcements() (list []*gossip.Announcement, _ <-chan struct{}) {
	if a.deaf != nil {
		return a.deaf, a.announced.Changed()
	}
	for _, name := range a.names {
		if o := a.agents[name]; o != a && o.payload != nil {
			list = append(list, &gossip.Announcement{Name: name, ID: "id-" + name, Payload: o.payload})
		}
	}
	return list, a.announced.Changed()
}

func (a *agent) Member(name string) (gossip.Member, bool) {
	return gossip.Member{Name: name, ID: "id-" + name, Status: a.agents[name].status, Since: a.agents[name].since}, true
}

func (a *agent) Absent() (list []gossip.Member, alive int) {
	for _, name := range a.names {
		if m, _ := a.Member(name); m.Status != gossip.Alive {
			list = append(list, m)
		}
	}
	return list, len(a.names) - len(list)
}

func newPool(t *testing.T) *pool {
	p := &pool{t: t, now: time.Now(), agents: map[string]*agent{}, names: []string{"a", "b", "c", "d", "e"}}
	for _, name := range p.names {
		a := &agent{pool: p, name: name, copy: state.New(), status: gossip.Alive}
		a.keeper = NewKeeper(Config{
			File: filepath.Join(t.TempDir(), "removals"),
			Node: name, ID: "id-" + name, Store: a, Changes: a, Gossip: a, Copy: a, Overlay: state.NewOverlay(a.copy), Logger: slog.New(slog.DiscardHandler),
		})
		a.instances = []*catalog.Instance{{ID: "db", Name: "db", Tags: []string{"primary"}}}
		a.checks = []*catalog.Check{{ID: "up", ServiceID: "db", Status: catalog.Passing}}
		p.agents[name] = a
	}
	for _, name := range p.names {
		p.agents[name].commit()
	}
	return p
}

// commit writes the agent's registrations to all current copies.
func (a *agent) commit() {
	node := catalog.Node{Name: a.name, ID: "id-" + a.name, Address: "10.0.0.1"}
	batch := &command.Batch{Commands: []command.Command{
		&command.Deregister{Node: a.name},
		&command.Register{Node: node, Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Passing}}},
	}}
	for _, i := range a.instances {
		batch.Commands = append(batch.Commands, &command.Register{Node: node, Instance: i})
	}
	batch.Commands = append(batch.Commands, &command.Register{Node: node, Checks: a.checks})
	a.apply(batch)
}

// commitAnother registers the instance "web", and writes only that.
func (a *agent) commitAnother() {
	web := &catalog.Instance{ID: "web", Name: "web"}
	a.instances = append(a.instances, web)
	a.apply(&command.Register{Node: *a.copy.Snapshot().Node(a.name), SkipNodeUpdate: true, Instance: web})
}

// apply changes all current copies.
func (a *agent) apply(c command.Command) {
	a.index++
	for _, o := range a.agents {
		if !o.stale {
			if _, err := o.copy.Apply(a.index, c); err != nil {
				a.t.Fatal(err)
			}
		}
	}
}

func (p *pool) wait(d time.Duration) {
	for end := p.now.Add(d); p.now.Before(end); p.now = p.now.Add(activeInterval) {
		for _, name := range p.names {
			if a := p.agents[name]; a.status == gossip.Alive {
				a.keeper.pass(p.now)
			}
		}
	}
}

// answers lists the nodes with a healthy instance, in capitals if it has its tag.
func (a *agent) answers() (nodes string) {
	for _, e := range a.keeper.cfg.Overlay.Snapshot().Entries("db") {
		switch {
		case !e.Status().Healthy():
		case e.Instance.HasTag("primary"):
			nodes += strings.ToUpper(e.Node.Name)
		default:
			nodes += e.Node.Name
		}
	}
	return nodes
}

// do runs one step of a script on an agent.
func (a *agent) do(verb, arg string) {
	switch verb {
	case "stale":
		a.stale = true
	case "current":
		a.stale = false
	case "deaf":
		list, _ := a.Announcements()
		a.deaf = append([]*gossip.Announcement{}, list...)
	case "deafened":
		a.deaf = []*gossip.Announcement{}
	case "isolated":
		a.silence = time.Minute
	case "dies":
		a.status, a.since = gossip.Failed, a.now
		a.membersChanged.Notify()
	case "revives":
		a.status = gossip.Alive
		a.membersChanged.Notify()
	case "fails":
		a.checks = []*catalog.Check{{ID: "up", ServiceID: "db", Status: catalog.Critical}}
	case "dissents":
		a.checks = []*catalog.Check{{ID: "up", ServiceID: "db", Status: catalog.Critical, Definition: &catalog.CheckDefinition{}}}
	case "passes":
		a.checks = []*catalog.Check{{ID: "up", ServiceID: "db", Status: catalog.Passing}}
	case "node-fails":
		a.checks = append(a.checks, &catalog.Check{ID: "disk", Status: catalog.Critical})
	case "maintenance":
		a.checks = append(a.checks, &catalog.Check{ID: catalog.NodeMaintenance, Status: catalog.Critical})
	case "drains":
		drain := &catalog.Check{ID: catalog.ServiceMaintenancePrefix + "db", ServiceID: "db", Status: catalog.Critical}
		a.checks = append(a.checks, drain)
	case "deregisters":
		a.instances, a.checks = nil, nil
	case "untags":
		a.instances = []*catalog.Instance{{ID: "db", Name: "db"}}
	case "tags":
		a.instances = []*catalog.Instance{{ID: "db", Name: "db", Tags: []string{"primary"}}}
	case "guards":
		a.instances = []*catalog.Instance{{ID: "db", Name: "db", Guard: &catalog.Guard{WhenAllCritical: catalog.AnswerAll}}}
	case "renames":
		a.instances = []*catalog.Instance{{ID: "db", Name: "db2", Tags: []string{"primary"}}}
	case "listens":
		a.instances = []*catalog.Instance{{ID: "db", Name: "db", Tags: []string{"primary"}, Port: 9090}}
	case "moves":
		a.instances = []*catalog.Instance{{ID: "db", Name: "db", Tags: []string{"primary"}, Address: arg}}
	case "restarts":
		a.keeper, a.payload = NewKeeper(a.keeper.cfg), nil
		a.announced.Notify()
	case "wiped":
		a.keeper.cfg.Overlay = state.NewOverlay(state.New())
	case "damaged":
		if err := os.WriteFile(a.keeper.cfg.File, []byte("no checksum fits this"), 0o600); err != nil {
			a.t.Fatal(err)
		}
	case "explains":
		if got := fmt.Sprint(a.keeper.cfg.Overlay.Exclusions()[0].Kind == state.Removed); got != fmt.Sprint(arg == "deregistration") {
			a.t.Errorf("%s shows a deregistration: %s, want %s", a.name, got, arg)
		}
	case "commits":
		a.commit()
	case "commits-another":
		a.commitAnother()
	case "quiet":
		if a.payload != nil {
			a.t.Errorf("%s announces %x", a.name, a.payload)
		}
	case "counts":
		askers := 0
		for _, o := range a.agents {
			if n, _ := decodeNotice(o.payload); n.stale {
				askers++
			}
		}
		if fmt.Sprint(askers) != arg {
			a.t.Errorf("%d agents ask, want %s", askers, arg)
		}
	case "answers":
		if got := a.answers(); got != arg {
			a.t.Errorf("%s answers %s, want %s", a.name, got, arg)
		}
	default:
		a.t.Fatalf("unknown verb %q", verb)
	}
}

// Each step is a duration, or the letters of some agents and what they do.
func TestKeeper(t *testing.T) {
	for name, script := range map[string]string{
		"a failure that is committed is not announced": "1s; a fails; 1ms; a commits; 1s; a quiet; abcde answers BCDE",
		"one that is not committed is":                 "a fails; 1s; abcde answers BCDE; a passes; 1s; abcde answers ABCDE; 11s; a quiet",
		"its own host knows at once":                   "abcde stale; 3s; a fails; 1ms; a answers BCDE; 1ms; abcde answers BCDE",
		"every kind of fact":                           "abcde stale; a node-fails; b maintenance; c deregisters; d untags; 1s; abcde answers dE",
		"a check with observers is theirs to decide":   "abcde stale; a dissents; 1s; abcde answers ABCDE",
		"recovery and new tags need a commit":          "a fails; b untags; ab commits; abcde stale; 1s; a passes; b tags; 1s; abcde answers bCDE",
		"a dead sender's failure stays":                "abcde stale; a deregisters; 1s; a dies; 1m; bcde answers BCDE",
		"a stale agent hears of committed failures":    "1s; a stale; b fails; c deregisters; d untags; 1ms; bcd commits; 1s; a answers AdE; 1m; a answers AdE",
		"also after their sender restarts":             "1s; a stale; c deregisters; d untags; 1ms; cd commits; 1m; cd restarts; 1m; cd restarts; 1m; a answers ABdE",
		"which has not heard who asks":                 "1s; a stale; c deregisters; 1ms; c commits; 1m; c deafened; c restarts; 1s; a answers ABDE",
		"or commits only after it":                     "abcde stale; 1s; c deregisters; 1s; c restarts; 1s; bcde current; c commits; 1m; a answers ABDE",
		"or was down for the change":                   "1s; a stale; 1s; c restarts; c deregisters; c commits; 1m; a answers ABDE",
		"a restart announces for a while only":         "1s; c deregisters; 1ms; c commits; c restarts; 11s; c quiet",
		"a restart without a copy takes nothing out":   "1s; abcde stale; c wiped; c restarts; 1s; a answers ABCDE",
		"a damaged file is replaced":                   "1s; c damaged; c restarts; 1s; a stale; c restarts; c deregisters; c commits; 1s; a answers ABDE",
		"another name, port or address":                "abcde stale; a renames; b listens; c moves 10.0.0.2; 1s; abcde answers DE; abc tags; 1s; abcde answers ABCDE",
		"the node's address is not another":            "abcde stale; a moves 10.0.0.1; 1s; abcde answers ABCDE",
		"only stale copies leave the former row out":   "1s; a stale; b listens; 1ms; b commits; 1m; a answers ACDE; bcde answers ABCDE",
		"an ID returns without its tag or port":        "1s; a stale; bc deregisters; bc commits; 1s; b untags; c listens; bc commits; 1s; a answers AbDE",
		"a deregistration is not maintenance":          "abcde stale; a deregisters; 1s; ab explains deregistration; a listens; 1s; ab explains deregistration; a tags; a maintenance; 1s; ab explains maintenance",
		"no former guard keeps a crashed container":    "a guards; a commits; abcde stale; a untags; a fails; 1s; ab explains deregistration",
		"which only counts as failed after its commit": "a guards; a commits; 1s; a untags; a fails; 1ms; a commits; 1m; a quiet",
		"and of their end":                             "a stale; b fails; b commits; 1s; b passes; b commits; 1s; a answers ABCDE",
		"one stale agent asks for all":                 "abcde stale; 1s; a counts 1; 1m; a counts 1",
		"and goes on while the others return":          "a stale; 1s; b stale; 1s; a current; 4s; b quiet; b current; 2s; abcde quiet",
		"then another asks":                            "a stale; 1s; b stale; 1s; a current; 6s; a quiet; a counts 1",
		"an agent without a copy does not ask":         "a stale; a wiped; a restarts; 1m; a quiet",
		"a host that returns is answered again":        "bcde stale; a dies; 3s; b answers BCDE; a revives; 1ms; b answers ABCDE",
		"and so is one whose copy is current again":    "bcde stale; a dies; 3s; b answers BCDE; b current; 1ms; b answers ABCDE",
		"a sender waits for slower copies":             "abcde stale; a fails; 1s; acde current; a commits; 1m; b answers BCDE",
		"a later commit ends a missed announcement":    "a fails; 1s; b deaf; a passes; 1s; b answers BCDE; a commits; 1s; b answers ABCDE",
		"but not that of another instance":             "a fails; 1s; b deaf; a commits-another; 1s; b answers BCDE",
		"unless the whole node has failed":             "a node-fails; 1s; b deaf; a passes; a commits-another; 1s; b answers ABCDE",
		"or it was maintenance":                        "a drains; 1s; b deaf; a passes; a commits-another; 1s; b answers ABCDE",
		"a current copy outweighs gossip":              "a dies; 5s; b answers ABCDE",
		"a stale one does not":                         "bcde stale; a dies; 1s; b answers ABCDE; 2s; b answers BCDE",
		"unless most members look dead":                "de stale; abc dies; 5s; d answers ABCDE",
		"or nobody is heard":                           "b stale; b isolated; a dies; 5s; b answers ABCDE",
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t)
			for step := range strings.SplitSeq(script, "; ") {
				if d, err := time.ParseDuration(step); err == nil {
					p.wait(d)
					continue
				}
				words := append(strings.Fields(step), "")
				for _, name := range words[0] {
					p.agents[string(name)].do(words[1], words[2])
				}
			}
		})
	}
}

// The servers take a tag from a cut-off agent when its session ends. That is no commit of the agent.
func TestTagChangeKeepsANotice(t *testing.T) {
	const session = "11111111-1111-4111-8111-111111111111"
	p := newPool(t)
	a, b := p.agents["a"], p.agents["b"]
	apply := func(commands ...command.Command) {
		for _, c := range commands {
			p.index++
			for _, o := range p.agents {
				if o.stale {
					continue
				}
				if _, err := o.copy.Apply(p.index, c); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	a.instances = []*catalog.Instance{{ID: "db", Name: "db", TagRules: []catalog.TagRule{{Tag: "primary", Lock: "leader"}}}}
	a.commit()
	apply(&command.CreateSession{Session: catalog.Session{ID: session, Node: "a", Behavior: "release"}}, &command.SetKey{Key: []byte("leader"), Acquire: session})
	b.do("answers", "ABCDE")
	a.do("stale", "")
	a.do("fails", "")
	p.wait(time.Second)
	if n, _ := decodeNotice(a.payload); n.index != p.index {
		t.Errorf("the notice has index %d, so older receivers ignore it; want %d", n.index, p.index)
	}
	apply(&command.DestroySession{ID: session})
	p.wait(time.Second)
	b.do("answers", "BCDE")
	a.do("passes", "")
	p.wait(time.Second)
	b.do("answers", "aBCDE")
}

// No failed instance comes back when an announcement overflows. Committed failures do not cause an overflow.
func TestOverflow(t *testing.T) {
	p := newPool(t)
	a, b := p.agents["a"], p.agents["b"]
	for i := range 2 * maxFacts {
		id := fmt.Sprint("db", i)
		a.instances, a.checks = append(a.instances, &catalog.Instance{ID: id, Name: "db"}), append(a.checks, &catalog.Check{ID: id, ServiceID: id, Status: catalog.Passing})
	}
	a.commit()
	for _, tc := range []struct{ failed, want int }{{maxFacts, maxFacts + 1}, {maxFacts + 1, 0}} {
		for i, c := range a.checks[:tc.failed] {
			a.checks[i] = &catalog.Check{ID: c.ID, ServiceID: c.ServiceID, Status: catalog.Critical}
		}
		p.wait(time.Second)
		if got := strings.Count(b.answers(), "a"); got != tc.want {
			t.Errorf("%d failed: %d are answered, want %d", tc.failed, got, tc.want)
		}
	}
	a.commit()
	p.agents["c"].stale = true
	p.wait(time.Second)
	if got := strings.Count(b.answers(), "a"); got != maxFacts {
		t.Errorf("after the commit, %d are answered, want %d", got, maxFacts)
	}
}

// The bytes of a notice are part of the protocol.
func TestNoticeFormat(t *testing.T) {
	n := notice{stale: true, index: 258, facts: []uint32{fact{untagged, "db", "primary"}.hash()}}
	if got := fmt.Sprintf("%x", n.encode()); got != "01010000000000000102ef04262e" {
		t.Errorf("encoded as %s", got)
	}
	if got, err := decodeNotice(n.encode()); err != nil || !got.stale || got.index != n.index || !slices.Equal(got.facts, n.facts) {
		t.Errorf("decoded as %+v, %v", got, err)
	}
	for _, bad := range [][]byte{nil, n.encode()[:11], append([]byte{2}, n.encode()[1:]...)} {
		if _, err := decodeNotice(bad); err == nil {
			t.Errorf("%x was accepted", bad)
		}
	}
}

// An agent asks only after it has run for a while with a stale copy.
func TestAStartIsNoNews(t *testing.T) {
	p := newPool(t)
	a := p.agents["a"]
	a.do("fails", "")
	a.commit()
	a.stale, a.keeper.started = true, p.now
	p.wait(staleAfter)
	a.do("quiet", "")
	p.wait(time.Second)
	a.do("counts", "1")
}

// The instances of a new agent have no former endpoint when its node appears in the copy.
func TestNewNodeHasNoRemovals(t *testing.T) {
	p := newPool(t)
	a := p.agents["a"]
	a.copy = state.New()
	a.keeper.cfg.Overlay = state.NewOverlay(a.copy)
	p.wait(time.Second)
	a.commit()
	p.agents["b"].stale = true
	p.wait(time.Second)
	a.do("quiet", "")
}

// When all members lose their servers together, few ask before the first request has reached them.
func TestFewAsk(t *testing.T) {
	const spread, rounds = 50 * time.Millisecond, 20
	for _, members := range []int{10, 100, 5000} {
		askers := 0
		for range rounds {
			delays := make([]time.Duration, members)
			for i := range delays {
				delays[i] = requestDelay(members)
			}
			slices.Sort(delays)
			if delays[0] < 0 || delays[members-1] > maxRequestDelay {
				t.Fatalf("delays from %v to %v", delays[0], delays[members-1])
			}
			n, _ := slices.BinarySearch(delays, delays[0]+spread)
			askers += n
		}
		if askers > 20*rounds {
			t.Errorf("%d of %d members ask", askers/rounds, members)
		}
	}
}

// BenchmarkPass measures a pass in which one of 500 announcements has changed, and one in which none has.
func BenchmarkPass(b *testing.B) {
	const members = 500
	p := &pool{now: time.Now(), agents: map[string]*agent{}}
	a := &agent{pool: p, name: "a", copy: state.New(), stale: true}
	a.keeper = NewKeeper(Config{Node: "a", Store: a, Changes: a, Gossip: a, Copy: a, Overlay: state.NewOverlay(a.copy), Logger: slog.New(slog.DiscardHandler)})
	payloads := [2][]byte{notice{facts: []uint32{fact{kind: failed, id: "0"}.hash()}}.encode(), notice{facts: []uint32{fact{kind: failed, id: "1"}.hash()}}.encode()}
	for n := range members * 5 {
		name := fmt.Sprint("n", n/5)
		if _, err := a.copy.Apply(uint64(n+1), &command.Register{Node: catalog.Node{Name: name, ID: name, Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: fmt.Sprint(n % 5), Name: "db"}}); err != nil {
			b.Fatal(err)
		}
		if n%5 == 0 {
			a.deaf = append(a.deaf, &gossip.Announcement{Name: name, ID: name, Payload: payloads[0]})
		}
	}
	b.Run("one changes", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			a.deaf[0] = &gossip.Announcement{Name: "n0", ID: "n0", Payload: payloads[i%2]}
			p.announced.Notify()
			a.keeper.pass(p.now)
		}
	})
	b.Run("none changes", func(b *testing.B) {
		for b.Loop() {
			a.keeper.pass(p.now)
		}
	})
}

func TestOwnStallIsNoNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		process := delaytest.Start(t)
		k := &Keeper{cfg: Config{OwnDelay: process.Meter}}

		process.Stall(5 * time.Second)
		if waited := k.waitedForFeed(5*time.Second, time.Now()); waited >= staleAfter {
			t.Errorf("a stall counts as %v without a feed", waited)
		}

		time.Sleep(staleAfter)
		if waited := k.waitedForFeed(5*time.Second+staleAfter, time.Now()); waited < staleAfter {
			t.Errorf("the time after it counts as only %v", waited)
		}
	})
}

// 130 instances lose two tags each, and the first one also fails.
func TestOverflowOfTags(t *testing.T) {
	tags := []string{"v1", "blue"}

	for _, c := range []struct {
		name     string
		rules    []catalog.TagRule
		answered int
	}{
		{"ordinary tags cost no name", nil, 129},
		{"roles fail the node", []catalog.TagRule{{Tag: "v1"}, {Tag: "blue"}}, 0},
	} {
		p := newPool(t)
		p.index++
		for _, o := range p.agents {
			if _, err := o.copy.Apply(p.index, &command.SetLevel{Level: catalog.Level}); err != nil {
				t.Fatal(err)
			}
		}

		a := p.agents["a"]
		a.instances = nil
		for n := range 130 {
			a.instances = append(a.instances, &catalog.Instance{ID: fmt.Sprint(n), Name: "db", Tags: tags, TagRules: c.rules})
		}
		a.checks = []*catalog.Check{{ID: "up", ServiceID: "0", Status: catalog.Passing}}
		a.commit()
		p.wait(time.Second)

		for n, i := range a.instances {
			a.instances[n] = &catalog.Instance{ID: i.ID, Name: "db", Tags: []string{"v2", "green"}}
		}
		a.checks = []*catalog.Check{{ID: "up", ServiceID: "0", Status: catalog.Critical}}
		p.wait(time.Second)

		if got := strings.Count(p.agents["b"].answers(), "a"); got != c.answered {
			t.Errorf("%s: %d instances are answered, want %d", c.name, got, c.answered)
		}
	}
}

func TestOnlyLastingExclusionsAreLogged(t *testing.T) {
	for lasts, want := range map[time.Duration]int{4 * time.Second: 0, time.Minute: 2} {
		var log bytes.Buffer
		p := newPool(t)
		p.agents["b"].keeper.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))

		p.agents["a"].do("fails", "")
		p.wait(lasts)
		p.agents["a"].commit()
		p.wait(time.Second)

		if got := strings.Count(log.String(), "\n"); got != want {
			t.Errorf("a commit after %v gives %d lines, want %d", lasts, got, want)
		}
	}
}

func TestAStalledAgentWaitsForARefutation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		process := delaytest.Start(t)
		hosts := &deadHosts{own: process.Meter}
		accused := &deadHost{Member: gossip.Member{Status: gossip.Failed, Since: time.Now()}}

		process.Stall(5 * time.Second)
		if !hosts.mayRefute(accused, time.Now()) {
			t.Error("the stall has used up the host's time")
		}

		time.Sleep(refuteTime)
		if hosts.mayRefute(accused, time.Now()) {
			t.Error("the host's time does not end")
		}
	})
}
