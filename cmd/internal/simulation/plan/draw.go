package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
)

// drawer draws one plan.
type drawer struct {
	*rand.Rand
	plan
	hosts      []string
	registered []step // so that later steps can refer to them
	serial     int
}

// draws lists what can happen, with weights. Each plan uses a random subset, so that rare steps are frequent in some.
var draws = []struct {
	weight int
	draw   func(d *drawer)
}{
	{10, (*drawer).register},
	{8, (*drawer).edit},
	{2, func(d *drawer) { d.onInstance(step{Do: "deregister"}) }},
	{8, func(d *drawer) {
		d.onInstance(step{Do: "backend", Value: one(d, "critical", "critical", "passing", "warning")})
	}},
	{3, func(d *drawer) {
		at := one(d, "all", "clients", d.host())
		d.add(step{Do: "backend", At: at, Value: "critical"})
		d.add(step{Do: "backend", At: at, Value: "passing"})
	}},
	{2, func(d *drawer) {
		s := step{Do: "register", At: d.host(), Instance: one(d, services...) + one(d, "-file-slow", "-agent-slow"), fields: fields{Address: d.address()}}
		d.add(s, step{Do: "restart", At: s.At, Instance: s.Instance, Time: duration(one(d, 300*time.Millisecond, time.Second, 4*time.Second))})
	}},
	{3, func(d *drawer) { d.onInstance(step{Do: "maintenance", Off: d.chance(2)}) }},
	{1, func(d *drawer) { d.add(step{Do: "maintenance", At: d.host(), Off: d.chance(2)}) }},
	{4, func(d *drawer) {
		d.add(step{Do: "key", At: d.host(), Name: one(d, "a", "b/c", "d e%f"), Value: d.unique(), Size: one(d, 0, 0, 0, 0, maxValue, maxValue+1), Off: d.chance(5)})
	}},
	{2, func(d *drawer) { d.add(step{Do: "lock", At: d.host()}) }},
	{3, func(d *drawer) {
		d.add(step{Do: "update", At: d.host(), Name: one(d, "a", "b"), Value: d.address(), Off: d.chance(4)})
	}},
	{4, func(d *drawer) { d.add(step{Do: "revoke", At: d.host()}) }},
	{2, func(d *drawer) { d.add(step{Do: "intrude", At: one(d, d.host(), "o1")}) }},

	{4, func(d *drawer) { d.down(one(d, "kill", "stop")) }},
	{4, func(d *drawer) { d.down("power-cut") }},
	{1, func(d *drawer) { d.add(step{Do: "leave", At: one(d, d.hosts...)}) }},
	{4, func(d *drawer) { d.add(step{Do: "start", At: one(d, d.host(), "all")}) }},
	{2, func(d *drawer) { d.fault(step{Do: "pause", At: d.victims()}, "resume") }},
	{2, func(d *drawer) {
		d.fault(step{Do: "disk", At: one(d, "leader", "follower", "servers"), Value: one(d, "slow", "hung", "full")}, "repair-disk")
	}},
	{3, func(d *drawer) { d.fault(step{Do: "partition", At: d.victims()}, "repair-network") }},
	{2, func(d *drawer) {
		from, to := d.victims(), one(d, "all", d.host())
		if d.chance(2) {
			from, to = to, from
		}
		d.fault(step{Do: "drop", At: from, To: to}, "repair-network")
	}},
	{2, func(d *drawer) {
		d.fault(step{Do: "drop", At: d.victims(), To: "all", Port: one(d, 8300, 8301), Name: one(d, "", "", "udp", "tcp")}, "repair-network")
	}},
	{2, func(d *drawer) {
		d.fault(step{Do: one(d, "loss", "resets", "delay"), Size: one(d, 2, 20), Time: duration(150 * time.Millisecond)}, "repair-network")
	}},

	{3, func(d *drawer) { d.add(step{Do: "heal"}) }},
	{1, func(d *drawer) { d.add(step{Do: "transfer", At: d.host()}) }},
	{1, func(d *drawer) { d.afterHealing(step{Do: "save", At: d.host()}, step{Do: "restore", At: d.host()}) }},
	{1, func(d *drawer) {
		at := one(d, d.hosts...)
		d.afterHealing(step{Do: "back-up", At: at}, step{Do: "put-back", At: at})
	}},
	{2, func(d *drawer) {
		d.add(step{Do: "heal"}, step{Do: "recover", At: one(d, "s1", "s1", d.server())}, step{Do: "start", At: "all"})
	}},
	{1, func(d *drawer) { d.add(step{Do: "recover", At: d.server()}) }},
	{1, func(d *drawer) {
		d.add(step{Do: "heal"}, step{Do: "wipe", At: one(d, d.hosts...)}, step{Do: "start", At: "all"})
	}},
	{1, func(d *drawer) {
		d.add(step{Do: "heal"}, step{Do: "add-server"})
		if d.chance(2) {
			d.add(step{Do: "heal"}, step{Do: "retire", At: one(d, "leader", "follower"), Off: d.chance(2)})
		}
	}},
}

// draw returns the plan for a seed.
func draw(seed uint64) plan {
	d := &drawer{Rand: rand.New(rand.NewPCG(seed, 0))}
	d.configure(seed)
	var pool []func(*drawer)
	for _, kind := range draws {
		if !d.chance(3) {
			pool = append(pool, slices.Repeat([]func(*drawer){kind.draw}, kind.weight)...)
		}
	}
	for range 2 + d.IntN(6) {
		d.register()
	}
	for range 10 + d.IntN(30) {
		one(d, pool...)(d)
	}
	d.add(step{Do: "heal"})
	if d.chance(2) {
		d.add(step{Do: one(d, "stop", "power-cut"), At: "all"}, step{Do: "heal"})
	} else {
		d.add(step{Do: "save", At: d.host()}, step{Do: "restore", At: d.host()}, step{Do: "heal"})
	}
	return d.plan
}

func (d *drawer) configure(seed uint64) {
	d.setup = setup{
		Seed: seed, Servers: one(d, 1, 3, 3, 3, 5), Clients: 1 + d.IntN(4), Remote: d.chance(5),
		ACL: d.chance(2), TLS: d.chance(3), GossipKey: d.chance(2), Signing: d.chance(2), Transfers: d.chance(2), Recursors: d.chance(3),
		ShortLog: d.chance(2), Guard: one(d, "", model.AnswerAll, model.Brake), Settings: map[string]model.Settings{"servers": d.settings()},
	}
	d.Open = d.ACL && d.chance(2)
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

func (d *drawer) settings() model.Settings {
	return model.Settings{
		Zone: one(d, "a", "b"), PreferLocal: d.chance(3), OnlyPassing: d.chance(3), Limit: one(d, 0, 0, 0, 1, 2), Record: one(d, "", d.address()),
	}
}

func one[T any](d *drawer, choices ...T) T { return choices[d.IntN(len(choices))] }

// chance is true once in n times.
func (d *drawer) chance(n int) bool { return d.IntN(n) == 0 }

func (d *drawer) host() string   { return one(d, d.hosts...) }
func (d *drawer) server() string { return one(d, d.hosts[:d.Servers]...) }

func (d *drawer) victims() string {
	return one(d, d.host(), d.host(), d.host()+","+d.host(), "leader", "leader", "follower", "leader,"+d.host(), "servers", "clients")
}

func (d *drawer) unique() string {
	d.serial++
	return fmt.Sprint(d.serial)
}

func (d *drawer) address() string { return "10.1.0." + d.unique() }

// add appends steps, each with a random wait. Most are short, so that faults hit what the last step began.
func (d *drawer) add(steps ...step) {
	for _, s := range steps {
		longest := one(d, 0, 5*time.Millisecond, 300*time.Millisecond, 2*time.Second, 2*time.Second, 5*time.Second, 12*time.Second)
		s.Wait = duration(time.Duration(d.Float64() * float64(longest)).Round(time.Millisecond))
		d.steps = append(d.steps, s)
	}
}

// fault adds a fault. Half of them end at once, and the others overlap with what follows.
func (d *drawer) fault(s step, repair string) {
	if d.add(s); d.chance(2) {
		d.add(step{Do: repair})
	}
}

func (d *drawer) down(how string) {
	if d.add(step{Do: how, At: d.victims()}); d.chance(2) {
		d.add(step{Do: "start", At: "all"})
	}
}

// afterHealing adds the first step, or the second if the first has occurred. Both need a healthy cluster.
func (d *drawer) afterHealing(first, second step) {
	i := slices.IndexFunc(d.steps, func(s step) bool { return s.Do == first.Do })
	if i >= 0 && !d.chance(4) {
		first, first.At = second, d.steps[i].At
	}
	d.add(step{Do: "heal"}, first)
}

func (d *drawer) register() {
	source := one(d, "file", "file", "agent", "agent", "catalog", "txn")
	check := one(d, "none", "ttl", "tcp", "http", "slow")
	if isExternal(source) {
		check = "ttl"
	}
	s := step{Do: "register", At: d.host(), Instance: strings.Join([]string{one(d, services...), source, check}, "-"), fields: d.fields()}
	d.registered = append(d.registered, s)
	d.add(s)
}

func (d *drawer) fields() fields {
	f := fields{
		Address: one(d, "", d.address(), d.address(), "fd00::"+d.unique()), Tags: one(d, nil, []string{"v1"}, []string{"v1", "v2"}, []string{"v2"}),
		AdminPort: one(d, 0, 9000, 65535), Zone: one(d, "", "", "a", "b"), Priority: one(d, 0, 0, 0, 10, 65535), Weight: one(d, 0, 5, 65535),
		TTL: one(d, 0, 0, 30, 3600), Notes: one(d, "", "note "+d.unique()), Revocable: d.ACL && !d.chance(4),
	}
	if d.chance(5) {
		// 160,000 is the most that fits a row, at six bytes each. 360,000 is the most that fits a transaction.
		long := one(d, 63, 64, 231, 160_000, 360_000, 360_000)
		f.Meta, f.LongTag, f.LongNotes = one(d, 0, 64), long, one(d, 0, long, long)
	}
	return f
}

// edit registers an instance again. Half of the edits change only the notes of its check.
func (d *drawer) edit() {
	s := &d.registered[d.IntN(len(d.registered))]
	if s.Notes = "note " + d.unique(); d.chance(2) {
		s.fields = d.fields()
	}
	d.add(*s)
}

func (d *drawer) onInstance(s step) {
	of := one(d, d.registered...)
	s.At, s.Instance = of.At, of.Instance
	d.add(s)
}
