package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
)

// drawer draws one plan. Half of its steps concern the host or instance of the step before, so that features meet.
type drawer struct {
	*rand.Rand
	Plan
	hosts      []string
	registered []*Step // so that later steps can refer to them
	lastHost   string
	last       *Step // of registered
	serial     int
}

// choice is something that can happen.
type choice struct {
	weight int
	fits   func(Setup) bool // nil: always
	draw   func(*drawer)
}

func withACL(s Setup) bool  { return s.ACL }
func enrolled(s Setup) bool { return s.Enrolled }

// uses are what people and programs do.
var uses = []choice{
	{8, nil, (*drawer).register},
	{6, nil, (*drawer).edit},
	{2, nil, (*drawer).oversize},
	{3, nil, func(d *drawer) { d.onInstance(Step{Do: "deregister", Off: d.chance(2)}) }},
	{8, nil, func(d *drawer) { d.onInstance(Step{Do: "backend", Value: d.status()}) }},
	{2, nil, func(d *drawer) {
		at := one(d, "all", "clients", d.host())
		d.add(Step{Do: "backend", At: at, Value: "critical"}, Step{Do: "backend", At: at, Value: "passing"})
	}},
	{3, func(s Setup) bool { return s.Guard != "" }, (*drawer).failTogether},
	{3, func(s Setup) bool { return s.Guard != "" }, (*drawer).rollOutBadCheck},
	{1, nil, func(d *drawer) {
		s := Step{Do: "register", At: d.host(), Instance: one(d, Services...) + one(d, "-file-slow", "-agent-slow"), Fields: Fields{Address: d.address()}}
		d.add(s, Step{Do: "restart", At: s.At, Instance: s.Instance, Time: Duration(one(d, 300*time.Millisecond, time.Second, 4*time.Second))})
	}},
	{2, nil, (*drawer).misbehave},
	{4, nil, func(d *drawer) { d.onInstance(d.maintenance()) }},
	{3, nil, func(d *drawer) { d.onHost(d.maintenance()) }},
	{4, nil, func(d *drawer) {
		d.onHost(Step{Do: "node-check", Value: one(d, "passing", d.status()), Off: d.chance(4)})
	}},
	{3, nil, (*drawer).hold},
	{12, withKubernetes, (*drawer).rollOut},
	{5, nil, (*drawer).lock},
	{4, nil, (*drawer).failOver},
	{1, twoClients, (*drawer).contest},
	{2, func(s Setup) bool { return s.Clients >= 3 }, (*drawer).split},
	{3, nil, func(d *drawer) { d.add(Step{Do: "script"}) }},
	{5, nil, func(d *drawer) { d.onHost(Step{Do: "bounce", Value: one(d, "stop", "kill")}) }},
	{2, nil, func(d *drawer) { d.onHost(Step{Do: "typo", Value: one(d, "stop", "kill")}) }},
	{2, func(s Setup) bool { return !s.Enrolled }, func(d *drawer) {
		d.onHost(Step{Do: "lose-settings", Value: one(d, "stop", "kill"), Patient: true})
	}},
	{2, nil, func(d *drawer) { d.onHost(Step{Do: "second-address", Value: one(d, values["second-address"]...)}) }},
	{1, nil, func(d *drawer) {
		d.onHost(Step{Do: "late-lease", Patient: true, Time: Duration(one(d, time.Second, 6*time.Second))})
	}},
	{3, nil, func(d *drawer) { d.onHost(Step{Do: "configure", Settings: d.settings()}) }},
	{1, nil, func(d *drawer) { d.onHost(Step{Do: "move"}) }},
	{4, nil, func(d *drawer) {
		d.onHost(Step{Do: "key", Name: one(d, "a", "b/c", "d e%f"), Value: d.unique(), Size: one(d, 0, 0, 0, 0, 0, 0, MaxValue, MaxValue+1), Off: d.chance(5)})
	}},
	{3, nil, func(d *drawer) {
		name := one(d, "a", "b")
		d.onHost(Step{Do: "update", Name: name, Value: one(d, d.address(), d.address(), "")})
		if d.chance(3) {
			d.onHost(Step{Do: "update", Name: name, Off: true})
		}
	}},
	{3, nil, (*drawer).query},
	{2, func(s Setup) bool { return s.Remote }, func(d *drawer) { d.onHost(Step{Do: "exclude", Off: d.chance(2)}) }},
	{2, nil, (*drawer).watch},
	{1, nil, func(d *drawer) { d.onHost(Step{Do: "greed"}) }},
	{1, nil, func(d *drawer) { d.onHost(Step{Do: "flood", To: one(d, "leader", "follower")}) }},
	{1, nil, func(d *drawer) { d.onHost(Step{Do: "tour"}) }},
	{3, withACL, func(d *drawer) {
		d.onHost(Step{Do: "grant", Name: one(d, Readers...), Rights: d.rights(), Off: d.chance(4)})
	}},
	{2, withACL, func(d *drawer) { d.onHost(Step{Do: "administer"}) }},
	{2, withACL, func(d *drawer) { d.onHost(Step{Do: "login"}) }},
	{2, withACL, func(d *drawer) { d.onHost(Step{Do: "revoke"}) }},
	{2, func(s Setup) bool { return s.Remote && s.Enrolled }, func(d *drawer) { d.onHost(Step{Do: "roam"}) }},
	{2, withACL, func(d *drawer) { d.add(Step{Do: "intrude", At: one(d, d.host(), d.host(), "o1")}) }},
}

// faults are what goes wrong.
var faults = []choice{
	{4, nil, func(d *drawer) { d.down(one(d, "kill", "stop")) }},
	{4, nil, func(d *drawer) { d.down("power-cut") }},
	{1, nil, func(d *drawer) { d.onHost(Step{Do: "leave"}) }},
	{2, nil, func(d *drawer) { d.add(Step{Do: "start", At: one(d, d.host(), "all")}) }},
	{2, nil, func(d *drawer) { d.fault(Step{Do: "pause", At: d.victims()}, "resume") }},
	{2, nil, func(d *drawer) {
		d.fault(Step{Do: "disk", At: one(d, "leader", "follower", "servers"), Value: one(d, "slow", "hung", "full")}, "repair-disk")
	}},
	{3, nil, func(d *drawer) { d.fault(Step{Do: "partition", At: d.victims()}, "repair-network") }},
	{2, nil, func(d *drawer) {
		from, to := d.victims(), one(d, "all", d.host())
		if d.chance(2) {
			from, to = to, from
		}
		d.fault(Step{Do: "drop", At: from, To: to}, "repair-network")
	}},
	{2, nil, func(d *drawer) {
		s := Step{Do: "drop", At: d.victims(), To: "all", Port: one(d, 8300, 8301), Name: one(d, "", "", "udp", "tcp")}
		s.Value = one(d, values["drop"]...)
		d.fault(s, "repair-network")
	}},
	{2, nil, func(d *drawer) {
		d.fault(Step{Do: one(d, "loss", "resets", "delay"), Size: one(d, 2, 20), Time: Duration(150 * time.Millisecond)}, "repair-network")
	}},
	{1, withKubernetes, func(d *drawer) { d.fault(Step{Do: "api-server", Value: "down"}, "repair-api-server") }},
	{1, nil, func(d *drawer) { d.onHost(Step{Do: "transfer"}) }},
	{1, func(s Setup) bool { return !s.Enrolled }, func(d *drawer) { d.add(Step{Do: "recover", At: d.server()}) }},
}

// operations are what an operator does to a healthy cluster.
var operations = []choice{
	{2, nil, func(d *drawer) { d.add(Step{Do: "restore", At: d.server()}) }},
	{2, nil, func(d *drawer) {
		at := d.host()
		d.add(Step{Do: "back-up", At: at})
		d.some(3, uses)
		d.add(Step{Do: "heal"}, Step{Do: "put-back", At: at})
	}},
	{2, nil, func(d *drawer) {
		d.add(Step{Do: "recover", At: one(d, "s1", d.server())}, Step{Do: "start", At: "all"})
	}},
	{2, nil, func(d *drawer) { d.add(Step{Do: "wipe", At: d.host()}, Step{Do: "start", At: "all"}) }},
	{2, nil, func(d *drawer) {
		if d.add(Step{Do: "add-server"}); d.chance(2) {
			d.add(Step{Do: "heal"}, Step{Do: "retire", At: one(d, "leader", "follower"), Off: d.chance(2)})
		}
	}},
	{1, func(s Setup) bool { return s.Servers == 3 }, func(d *drawer) {
		d.add(Step{Do: "add-server"}, Step{Do: "heal"}, Step{Do: "add-server"}, Step{Do: "heal"}, Step{Do: "retire", At: d.server(), Off: true})
	}},
	{3, func(s Setup) bool { return s.Servers >= 3 }, (*drawer).replaceServers},
	{3, func(s Setup) bool { return s.Servers >= 3 }, (*drawer).cancelRollout},
	{1, func(s Setup) bool { return s.Servers >= 3 }, (*drawer).moveServer},
	{6, func(s Setup) bool { return s.Servers >= 3 && !s.Enrolled }, (*drawer).demote},
	{2, nil, func(d *drawer) { d.onHost(Step{Do: "move"}) }},
	{3, func(s Setup) bool { return !s.Enrolled }, func(d *drawer) { d.onHost(Step{Do: "rename"}) }},
	{2, func(s Setup) bool { return s.GossipKey }, func(d *drawer) { d.add(Step{Do: "rotate-key", At: d.server()}) }},
	{3, enrolled, func(d *drawer) { d.add(Step{Do: "replace-ca", At: d.server()}) }},
	{5, enrolled, func(d *drawer) {
		d.add(Step{Do: "revoke-host", At: one(d, d.hosts[d.Servers:][:d.Clients]...), Off: len(d.Steps)%2 == 0})
	}},
	{2, enrolled, func(d *drawer) { d.add(Step{Do: "lapse", At: one(d, d.hosts[d.Servers:][:d.Clients]...)}) }},
	{3, enrolled, func(d *drawer) { d.add(Step{Do: "refound"}) }},
}

// Draw returns the plan for a seed. It has two rounds: use in calm weather, use among faults, healing, and an operation.
// At the end all agents restart, or a snapshot restores.
func Draw(seed uint64) Plan {
	d := &drawer{Rand: rand.New(rand.NewPCG(seed, 0))}
	d.configure(seed)
	d.permissions()
	d.age()
	d.prepare()
	someUses, someFaults := d.subset(uses), d.subset(faults)
	due := d.due()
	for round := range 2 {
		d.mix(slices.Concat(due[round], d.choose(3+d.IntN(7), someUses)))
		if round == 0 || d.chance(2) {
			d.add(Step{Do: "save", At: d.server()})
		}
		if round == 0 && (d.Remote || d.chance(4)) {
			d.loseServers()
		}
		for range d.IntN(5) {
			d.some(1, someFaults)
			d.some(d.IntN(4), someUses)
		}
		d.add(Step{Do: "heal"})
		if d.JoinByName {
			d.secondCluster(round)
		}
		if round == 0 {
			d.reuseAddress()
		}
		if round == 1 && d.Servers >= 3 {
			d.Steps = append(d.Steps, Step{Do: "lossy-handover"}, Step{Do: "heal"})
		}
		d.some(1, operations)
		d.add(Step{Do: "heal"})
		d.churn()
	}
	d.add(one(d, Step{Do: "stop", At: "all"}, Step{Do: "power-cut", At: "all"}, Step{Do: "restore", At: d.server()}), Step{Do: "heal"})
	return d.Plan
}

// configure draws the setup. Enrolment, dc2 and the guard take turns, so that a short search meets their combinations.
func (d *drawer) configure(seed uint64) {
	guards := []model.Guard{"", model.AnswerAll, model.LastPassing, model.Brake, model.SlowStart}
	d.Setup = Setup{
		Seed: seed, Servers: one(d, 1, 1, 1, 1, 3, 3, 3, 3, 3, 5), Clients: one(d, 1, 2, 2, 3, 4), Remote: seed%3 == 2,
		ACL: d.chance(2), TLS: d.chance(3), GossipKey: d.chance(2), Signing: d.chance(2), Transfers: !d.chance(4), Recursors: d.chance(3),
		ShortLog: d.chance(2), Kubernetes: d.chance(3), Guard: guards[seed%5],
		Settings: map[string]model.Settings{"servers": d.settings()},
	}
	d.Open = d.ACL && d.chance(2)
	if seed%2 == 0 {
		d.Enrolled, d.ACL, d.GossipKey, d.TLS, d.Open = true, true, true, false, false
	} else {
		d.Unnumbered = d.IntN(d.Servers)
		d.JoinByName = seed%4 == 3
	}
	for n := range d.Servers {
		d.hosts = append(d.hosts, fmt.Sprint("s", n+1))
	}
	for n := range d.Clients {
		name := fmt.Sprint("c", n+1)
		d.hosts, d.Settings[name] = append(d.hosts, name), d.settings()
	}
	if d.Remote {
		d.hosts = append(d.hosts, "r1")
	}
}

// prepare adds what later steps and checks work on.
func (d *drawer) prepare() {
	for _, reader := range Readers {
		if d.ACL {
			d.add(Step{Do: "grant", At: "s1", Name: reader, Rights: d.rights()})
		}
	}
	for range 3 + d.IntN(4) {
		d.register()
	}
	for range 2 {
		d.query()
		if d.watch(); d.Kubernetes {
			d.pod(one(d, Pods...), false)
		}
	}
	for n := range d.Steps {
		d.Steps[n].Wait = 0
	}
	d.wait(2 * time.Second)
	d.Steps = append(d.Steps, Step{Do: "tour", At: "c1"})
}

// subset leaves out a third of the choices, so that rare steps are frequent in some plans.
func (d *drawer) subset(all []choice) []choice {
	return append(slices.DeleteFunc(slices.Clone(all[1:]), func(choice) bool { return d.chance(3) }), all[0])
}

// due returns the uses that each of the two rounds surely has, in a settled cluster. A use that needs a certain setup is
// due whenever it fits, or its chance would be the product of two small ones. One server is cheap, so it gets all uses.
// Those with the weight 1 are slow, and never due.
func (d *drawer) due() (rounds [2][]func(*drawer)) {
	thorough, edits := d.Servers == 1, 10
	if thorough {
		edits = 30
	}
	draws := slices.Repeat([]func(*drawer){(*drawer).edit}, edits)
	for _, c := range uses {
		if c.weight == 1 {
			continue
		}
		if c.fits == nil && thorough || c.fits != nil && c.fits(d.Setup) {
			draws = append(draws, c.draw)
		}
	}
	for _, draw := range draws {
		n := d.IntN(len(rounds))
		rounds[n] = append(rounds[n], func(d *drawer) {
			first := len(d.Steps)
			draw(d)
			d.Steps[first].Patient = true
		})
	}
	return rounds
}

// mix makes the draws in a random order.
func (d *drawer) mix(draws []func(*drawer)) {
	for _, n := range d.Perm(len(draws)) {
		draws[n](d)
	}
}

// some draws n of the choices.
func (d *drawer) some(n int, choices []choice) { d.mix(d.choose(n, choices)) }

// choose returns n of the choices by their weights.
func (d *drawer) choose(n int, choices []choice) (draws []func(*drawer)) {
	var pool []func(*drawer)
	for _, c := range choices {
		if c.fits == nil || c.fits(d.Setup) {
			pool = append(pool, slices.Repeat([]func(*drawer){c.draw}, c.weight)...)
		}
	}
	for range n {
		draws = append(draws, one(d, pool...))
	}
	return draws
}

func one[T any](d *drawer, choices ...T) T { return choices[d.IntN(len(choices))] }

// chance is true once in n times.
func (d *drawer) chance(n int) bool { return d.IntN(n) == 0 }

func (d *drawer) host() string {
	if d.lastHost == "" || d.chance(2) {
		d.lastHost = one(d, d.hosts...)
	}
	return d.lastHost
}

func (d *drawer) instance() *Step {
	if d.chance(2) {
		d.last = one(d, d.registered...)
	}
	d.lastHost = d.last.At
	return d.last
}

func (d *drawer) server() string { return one(d, d.hosts[:d.Servers]...) }

func (d *drawer) victims() string {
	return one(d, d.host(), d.host(), d.host()+","+d.host(), "leader", "leader", "follower", "leader,"+d.host(), "servers", "clients")
}

func (d *drawer) unique() string {
	d.serial++
	return fmt.Sprint(d.serial)
}

func (d *drawer) address() string {
	d.serial++
	return fmt.Sprintf("10.1.%d.%d", d.serial/256, d.serial%256)
}

// sharedAddress returns the address that the instances of a host may have in common.
func (d *drawer) sharedAddress(host string) string {
	return fmt.Sprint("10.1.255.", slices.Index(d.hosts, host))
}

func (d *drawer) status() string {
	return one(d, "critical", "critical", "passing", "passing", "warning")
}

// add appends steps, each with a random wait. Most are short, so that faults hit what the last step began.
func (d *drawer) add(steps ...Step) {
	for _, s := range steps {
		longest := one(d, 0, 5*time.Millisecond, 300*time.Millisecond, 2*time.Second, 2*time.Second, 3*time.Second, 8*time.Second)
		s.Wait = Duration(time.Duration(d.Float64() * float64(longest)).Round(time.Millisecond))
		d.Steps = append(d.Steps, s)
	}
}

// wait sets the wait after the last step.
func (d *drawer) wait(t time.Duration) { d.Steps[len(d.Steps)-1].Wait = Duration(t) }

func (d *drawer) onHost(s Step) {
	s.At = d.host()
	d.add(s)
}

func (d *drawer) onInstance(s Step) {
	of := d.instance()
	s.At, s.Instance = of.At, of.Instance
	d.add(s)
}

// fault adds a fault. Half of them end at once, and the others overlap with what follows.
func (d *drawer) fault(s Step, repair string) {
	if d.add(s); d.chance(2) {
		d.add(Step{Do: repair})
	}
}

func (d *drawer) down(how string) {
	if d.add(Step{Do: how, At: d.victims()}); d.chance(2) {
		d.add(Step{Do: "start", At: "all"})
	}
}

func (d *drawer) settings() model.Settings {
	return model.Settings{
		Zone: one(d, "a", "b"), Rack: one(d, "", "r"+d.unique()), PreferLocal: d.chance(3), OnlyPassing: d.chance(3), Limit: one(d, 0, 0, 0, 1, 2),
		Record: one(d, "", d.address()), PreferReachable: d.chance(2),
	}
}

func (d *drawer) register() {
	source, check := one(d, "file", "file", "agent", "agent", "catalog", "txn"), one(d, Checks...)
	if IsExternal(source) {
		check = "ttl"
	}
	d.last = &Step{Do: "register", At: d.host(), Instance: strings.Join([]string{one(d, Services...), source, check}, "-"), Fields: d.fields()}
	if d.chance(3) {
		d.last.Address = d.sharedAddress(d.last.At)
	}
	d.registered = append(d.registered, d.last)
	d.add(*d.last)
}

func (d *drawer) fields() Fields {
	f := Fields{
		Address: one(d, "", "", d.address(), d.address(), "fd00::"+d.unique()), NodeAddress: d.address(),
		Tags: one(d, nil, []string{"v1"}, []string{"v1", "v2"}, []string{"v2"}), AdminPort: one(d, 0, 9000, 65535), Zone: one(d, "", "", "a", "b"),
		Priority: one(d, 0, 0, 0, 0, 10, 65535), Weight: one(d, 0, 5, 65535), TTL: one(d, 0, 0, 30, 3600), Notes: one(d, "", "note "+d.unique()),
		Revocable: d.ACL && d.chance(2),
	}
	if d.chance(12) {
		d.enlarge(&f, one(d, 63, 64, 231))
	}
	return f
}

func (d *drawer) enlarge(f *Fields, long int) {
	f.Meta, f.LongTag, f.LongNotes = one(d, 0, 64), long, one(d, 0, long, long)
}

// oversize gives an instance the largest rows, and restarts agents while it has them. They soon end, because they make
// every read slow.
func (d *drawer) oversize() {
	usual := *d.instance()
	large := usual
	// 160,000 is the most that fits a row, at six bytes each. 360,000 is the most that fits a transaction.
	d.enlarge(&large.Fields, one(d, 160_000, 360_000, 360_000))
	d.add(large)
	d.wait(time.Second)
	d.add(one(d, Step{Do: "bounce", At: d.host(), Value: "kill"}, Step{Do: "bounce", At: d.server(), Value: "stop"}))
	d.wait(model.StartTime + time.Second)
	d.add(usual)
}

// edit registers an instance again. Most edits change one field, because a larger change can hide that one is overlooked.
func (d *drawer) edit() {
	s, to := d.instance(), d.fields()
	moveNode := func() { s.NodeAddress = to.NodeAddress }
	rename := func() { s.Service = one(d, ServiceNames...) }
	changes := []func(){
		func() { s.Fields = to }, func() { s.Fields = to }, func() { s.Notes = "note " + d.unique() }, func() { s.Address = to.Address },
		func() { s.Tags = to.Tags }, func() { s.AdminPort = to.AdminPort }, func() { s.Zone = to.Zone }, func() { s.Priority = to.Priority },
		func() { s.Weight = to.Weight }, func() { s.TTL = to.TTL },
		rename, rename, rename, func() { s.PortShift = 20_000 - s.PortShift }, func() { s.Unchecked = !s.Unchecked },
		func() { s.Version++ }, func() { s.WANPort++ }, func() { s.TagRules = !s.TagRules },
		func() { s.LockOf = one(d, "", d.host()) }, func() { s.Address = d.sharedAddress(s.At) },
	}
	if IsExternal(strings.Split(s.Instance, "-")[1]) {
		changes = append(changes, slices.Repeat([]func(){moveNode}, 5)...)
	}
	for before := s.String(); s.String() == before; {
		one(d, changes...)()
	}
	d.add(*s)
	d.wait(one(d, 0, 50*time.Millisecond, 700*time.Millisecond, 1600*time.Millisecond))
}

func (d *drawer) maintenance() Step {
	timed := Step{Do: "maintenance", Time: Duration(one(d, 2*time.Second, 8*time.Second, 20*time.Second, time.Minute))}
	return one(d, Step{Do: "maintenance"}, Step{Do: "maintenance", Off: true}, Step{Do: "maintenance", Value: "drain"}, timed, timed)
}

// lock takes a lock that depends on a node, on its check, or on that of an instance. It often changes that next.
func (d *drawer) lock() {
	s := Step{Do: "lock", At: d.host(), Off: d.chance(8)}
	next := Step{Do: "bounce", At: s.At, Value: "kill"}
	switch d.IntN(4) {
	case 0:
	case 1:
		d.add(Step{Do: "node-check", At: s.At, Value: "passing"})
		d.wait(time.Second)
		s.Instance, next = model.NodeCheckID, Step{Do: "node-check", At: s.At, Value: d.status(), Off: d.chance(2)}
	default:
		of := d.instance()
		s.At, s.Instance = of.At, of.Instance
		next = Step{Do: one(d, "backend", "deregister"), At: s.At, Instance: s.Instance, Value: d.status(), Off: d.chance(2)}
	}
	if d.Remote && d.chance(2) {
		s.To = "r1"
	}
	if d.add(s); d.chance(2) {
		d.add(next)
	}
}

func (d *drawer) unlock(host string) Step {
	return Step{Do: "lock", At: host, Off: true, Value: one(d, values["lock"]...)}
}

// failTogether lets all instances of the guarded service fail at once, after a quiet time.
func (d *drawer) failTogether() {
	d.settleGuardedService()
	d.add(Step{Do: "service", Name: model.GuardedService, Value: "critical"})
	if d.wait(3 * time.Second); d.Guard == model.Brake {
		d.add(Step{Do: "lift", At: d.server()})
	}
	d.add(Step{Do: "service", Name: model.GuardedService, Value: "passing"})
}

// rollOutBadCheck adds a check that fails to all instances of the guarded service or to two nodes, and takes it back.
func (d *drawer) rollOutBadCheck() {
	d.settleGuardedService()
	if !d.chance(3) {
		d.add(Step{Do: "bad-check", Name: model.GuardedService, Time: Duration(model.BrakeWindow + 3*time.Second)})
		return
	}

	d.add(Step{Do: "node-check", At: "s1", Value: "critical"}, Step{Do: "node-check", At: "c1", Value: "critical"})
	d.wait(3 * time.Second)
	d.add(Step{Do: "node-check", At: "s1", Off: true}, Step{Do: "node-check", At: "c1", Off: true})
}

// settleGuardedService gives the guarded service at least two instances, and lets all pass for a quiet time.
func (d *drawer) settleGuardedService() {
	for _, at := range []string{"s1", "c1"} {
		d.add(Step{Do: "register", At: at, Instance: model.GuardedService + "-agent-ttl"})
	}
	d.add(Step{Do: "service", Name: model.GuardedService, Value: "passing"})
	d.wait(model.BrakeWindow + 3*time.Second)
}

func (d *drawer) query() {
	s := Step{Do: "query", At: d.host(), Name: one(d, Queries...)}
	if d.Remote && d.chance(2) {
		s.At = "r1" // it has few instances of its own
	}
	if !d.chance(6) {
		s.Query = &model.Query{
			Service: one(d, Services...), Tags: one(d, nil, nil, []string{"v1"}, []string{"!v1"}, []string{"v2", "!v1"}), OnlyPassing: d.chance(3),
			Failover: d.Remote && !d.chance(4), TTL: one(d, 0, 7),
		}
	}
	d.add(s)
}

func (d *drawer) watch() {
	s := Step{Do: "watch", At: d.host(), Name: model.Management, Value: one(d, "", "", "stream")}
	if d.ACL && !d.chance(4) {
		s.Name = one(d, Readers...)
	}
	d.add(s)
}

// rights draws rules that show a part of each table.
func (d *drawer) rights() model.Rights {
	r := model.Rights{"node_prefix:": one(d, "read", "read", "read", "deny"), "service_prefix:": one(d, "read", "read", "deny")}
	for _, rule := range []string{
		"node_prefix:c", "node_prefix:ext-", "node:s1", "node:c1", "service:web", "service_prefix:d", "service:consul", "key_prefix:", "key_prefix:keys/b",
		"key:keys/a", "session_prefix:", "session_prefix:c", "query_prefix:", "query:p", "agent_prefix:", "agent:s1", "operator", "acl", "keyring",
	} {
		if level := one(d, "", "", "read", "read", "deny"); level != "" {
			r[rule] = level
		}
	}
	return r
}
