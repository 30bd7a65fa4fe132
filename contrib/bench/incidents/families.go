package incidents

import "time"

// Family is a kind of incident.
type Family struct {
	Name string
	plan func(*generator)
}

// Families are the kinds of generated incident. In the first eight, some instances have a fault and the others are sound.
var Families = []Family{
	{"errors", ofSome(allErrors)},
	{"crash", ofSome(crash)},
	{"hang", ofSome(hang)},
	{"slowness", ofSome(allSlow)},
	{"partial errors", ofSome(someErrors)},
	{"partial resets", ofSome(someResets)},
	{"partial slowness", ofSome(someSlow)},
	{"weak host", ofSome(weakHost)},
	{"pauses", pauses},
	{"deployment", deployment},
	{"futile restart", futileRestart},
	{"mixture", mixture},
	{"shared errors", sharedErrors},
	{"shared slowness", sharedSlowness},
	{"shared false alarm", sharedFalseAlarm},
	{"noisy probes", noisyProbes},
	{"overload", overload},
	{"shedding", shedding},
}

// An ownFault makes a fault that one instance can have by itself.
type ownFault func(*generator) fault

func allErrors(g *generator) fault {
	return g.lasting(fault{kind: failures, share: 1, delay: errorDelay(g)}, 5, 60)
}

func crash(g *generator) fault { return g.lasting(fault{kind: crashed}, 1, 60) }
func hang(g *generator) fault  { return g.lasting(fault{kind: frozen}, 5, 60) }

func allSlow(g *generator) fault {
	return g.lasting(fault{kind: delays, share: 1, delay: g.seconds(1.5, 8)}, 30, 90)
}

func someErrors(g *generator) fault {
	return g.lasting(fault{kind: failures, share: g.between(0.1, 0.9), delay: errorDelay(g)}, 30, 90)
}

func someResets(g *generator) fault {
	return g.lasting(fault{kind: resets, share: g.between(0.1, 0.9)}, 30, 90)
}

func someSlow(g *generator) fault {
	return g.lasting(fault{kind: delays, share: g.between(0.1, 0.6), delay: g.seconds(2, 8)}, 30, 90)
}

func weakHost(g *generator) fault {
	return g.lasting(fault{kind: weak, factor: g.between(2, 6)}, 30, 90)
}

func errorDelay(g *generator) time.Duration { return pick(g, 0, 0, 0, 50*ms, 500*ms) }

// lasting gives a fault a start, and a length between two numbers of seconds.
func (g *generator) lasting(f fault, least, most float64) fault {
	f.from = g.seconds(0, 10)
	f.to = f.from + g.seconds(least, most)
	return f
}

func (f fault) later(by time.Duration) fault {
	f.from += by
	f.to += by
	return f
}

func (g *generator) add(instance int, f fault) { g.faults[instance] = append(g.faults[instance], f) }

// addToAll gives all instances a fault, at nearly the same time.
func (g *generator) addToAll(f fault) {
	for n := range g.faults {
		g.add(n, f.later(g.seconds(0, 0.3)))
	}
}

// ofSome gives a fault to one instance, or now and then to up to two thirds of them.
func ofSome(own ownFault) func(*generator) {
	return func(g *generator) {
		affected := 1
		if all := len(g.faults); all > 2 && g.chance(0.25) {
			affected = 2 + g.IntN(all*2/3-1)
		}

		f := own(g)
		for n := range affected {
			g.add(n, f)
		}
	}
}

// pauses freezes one instance after another for seconds, as a garbage collector does.
func pauses(g *generator) {
	every := g.between(10, 40)
	for at := g.seconds(0, 10); at < g.window-15*sec; at += g.seconds(5, 2*every-5) {
		g.add(g.IntN(len(g.faults)), fault{kind: frozen, from: at, to: at + g.seconds(0.5, 5)})
	}
}

// deployment restarts a fifth of the instances at a time, without a drain. They may answer 503 at first, and then be slow.
func deployment(g *generator) {
	restart := fault{kind: closed, to: g.seconds(0.5, 5)}
	unready := fault{kind: failures, share: 1, from: restart.to, to: restart.to + pick(g, 0, g.seconds(0, 5))}

	cold := pick(g, fault{kind: weak, factor: 3}, fault{kind: delays, share: 0.5, delay: 2500 * ms})
	cold.from = unready.to
	cold.to = cold.from + pick(g, 0, g.seconds(2, 8))

	begins := g.seconds(0, 10)
	step := unready.to + g.seconds(1, 10)
	batch := (len(g.faults) + 4) / 5
	for n := range g.faults {
		at := begins + time.Duration(n/batch)*step + g.seconds(0, 0.3)
		for _, f := range []fault{restart, unready, cold} {
			g.add(n, f.later(at))
		}
	}
}

// futileRestart restarts a slow instance, which stays slow. Now and then it is the /health of all that is slow.
func futileRestart(g *generator) {
	slow := g.lasting(fault{kind: delays, share: 1, delay: g.seconds(1.5, 8)}, 60, 110)
	if g.chance(0.3) {
		slow.onlyProbes = true
		g.addToAll(slow)
	} else {
		g.add(0, slow)
	}

	restart := fault{kind: closed, to: g.seconds(0.5, 5)}
	g.add(0, restart.later(slow.from+g.seconds(10, 30)))
}

// mixture lets an instance fail while another one has a partial fault, or while all have a little of one.
func mixture(g *generator) {
	partial := pick(g, someErrors, someResets, someSlow)(g)
	if g.chance(0.3) {
		partial.share = g.between(0.03, 0.2)
		g.addToAll(partial)
	} else {
		g.add(1, partial)
	}

	second := pick(g, allErrors, crash, hang, allSlow, someErrors)(g)
	g.add(0, second.later(15*sec))
}

func sharedErrors(g *generator) {
	some := g.between(0.05, 0.7)
	g.addToAll(g.lasting(fault{kind: failures, share: pick(g, 1, some, some)}, 2, 60))
}

func sharedSlowness(g *generator) {
	some := fault{kind: delays, share: g.between(0.02, 0.3), delay: g.seconds(1.5, 4)}
	all := fault{kind: delays, share: 1, delay: g.seconds(0.5, 3)}
	g.addToAll(g.lasting(pick(g, some, all), 2, 60))
}

// sharedFalseAlarm fails only the probes, as when /health asks a database that the requests do not need.
func sharedFalseAlarm(g *generator) {
	g.addToAll(g.lasting(fault{kind: failures, share: 1, onlyProbes: true}, 1, 8))
}

// noisyProbes fails a few probes of all instances, and no request.
func noisyProbes(g *generator) {
	f := pick(g, fault{kind: failures}, fault{kind: failures}, fault{kind: resets}, fault{kind: delays, delay: 2 * sec})
	f.to = g.window
	f.share = g.between(0.01, 0.15)
	f.onlyProbes = true
	g.addToAll(f)
}

func overload(g *generator) {
	g.server = pick(g, queues, queues, bypasses)
	g.addSurge(g.between(0.9, 1.4), g.seconds(10, 40))
}

func shedding(g *generator) {
	g.server = sheds
	g.addSurge(g.between(0.75, 1.3), g.seconds(20, 90))
}

func (g *generator) addSurge(load float64, lasts time.Duration) {
	g.load = max(g.load, 0.4)

	from := g.seconds(0, 10)
	g.surge = surge{from: from, to: from + lasts, load: load}
}
