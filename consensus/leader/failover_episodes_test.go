package leader

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// story is one generated sequence of failures and operations. It knows which database has the newest data.
type story struct {
	*dbCluster
	random *rand.Rand

	newest  *dbHost // nil if the databases are equals
	drained *dbHost // it is in maintenance, or its file is removed

	// mayNeedForce says that the newest database was promoted while the catalog had no row for it. The manual lists that
	// among the limits of single_primary.
	mayNeedForce bool

	told   []string
	ending ending
}

// An episode returns false, and changes nothing, if it does not fit the state of the hosts.
type episode struct {
	name   string
	weight int
	play   func(*story) bool
}

var (
	// episodesOfAPrimary happen to one primary with replicas.
	episodesOfAPrimary = []episode{
		{"failover", 2, (*story).failOver},
		{"failover by a restart", 1, (*story).failOverByRestart},
		{"failover without the replica's agent", 1, (*story).failOverWithoutAgent},
		{"failover without servers", 1, (*story).failOverWithoutServers},
		{"failover after the host is replaced", 1, (*story).failOverLate},
		{"switchover", 1, (*story).switchOver},
		{"fence and promotion", 2, (*story).fence},
		{"a database returns as it was", 5, (*story).bringBack},
		{"a former primary is rebuilt", 3, (*story).rebuild},
		{"the primary is away", 5, func(s *story) bool { return s.absence(s.newest) }},
		{"another is away", 2, func(s *story) bool { return s.absence(s.pick(s.isOtherRunning)) }},
		{"a host is installed afresh", 1, (*story).reinstall},
		{"a database is full", 2, (*story).fill},
		{"an agent restarts", 2, (*story).restartAgent},
		{"force-primary beside the primary", 1, (*story).forceInVain},
	}

	// mistakes look exactly like promotions, so muster is known to fall for them.
	mistakes = []episode{
		{"a replica is detached", 2, func(s *story) bool { return s.detach(0) }},
		{"a replica restarts as a primary", 2, func(s *story) bool { return s.detach(2) }},
	}

	// episodesOfEquals happen to databases that all take writes, such as the nodes of Galera.
	episodesOfEquals = []episode{
		{"the holder is away", 3, func(s *story) bool { return s.absence(s.named()) }},
		{"a node is away", 3, func(s *story) bool { return s.absence(s.pick(isRunning)) }},
		{"a state transfer", 2, (*story).transferState},
		{"read-only for a backup", 1, (*story).backUp},
		{"a database is full", 1, (*story).fill},
		{"an agent restarts", 1, (*story).restartAgent},
	}
)

func (s *story) tell(what string) { s.told = append(s.told, what) }

func (s *story) String() string { return strings.Join(s.told, " ") }

func (s *story) wait(seconds int) {
	for range seconds {
		s.second(s.random.Perm(len(s.hosts)))
	}
}

// pick returns a random host that fits, or nil.
func (s *story) pick(fits func(*dbHost) bool) *dbHost {
	for _, n := range s.random.Perm(len(s.hosts)) {
		if fits(s.hosts[n]) {
			return s.hosts[n]
		}
	}
	return nil
}

func isRunning(h *dbHost) bool { return h.db.up.Load() && !h.db.refuses.Load() && h.agent != nil }
func isReplica(h *dbHost) bool { return isRunning(h) && !h.db.primary.Load() }

func (s *story) isOtherRunning(h *dbHost) bool  { return h != s.newest && isRunning(h) }
func (s *story) isFormerPrimary(h *dbHost) bool { return h != s.newest && h.db.primary.Load() }

// isRight reports whether a database may have the name.
func (s *story) isRight(h *dbHost) bool {
	return h.db.primary.Load() && (s.newest == nil || h == s.newest)
}

// settle waits for longer than any rule does, and judges the name. The first fault ends the story.
func (s *story) settle() {
	s.wait(18)
	if s.ending.isFault() {
		return
	}

	isReady := func(h *dbHost) bool { return s.isRight(h) && isRunning(h) && h != s.drained }
	if s.named() == nil && s.mayNeedForce && s.force(s.newest) {
		s.tell("(forced)")
		s.ending = neededForce
	}
	s.mayNeedForce = false

	switch named := s.named(); {
	case named != nil && !s.isRight(named):
		s.ending = wrongName
	case named == nil && slices.ContainsFunc(s.hosts, isReady):
		s.ending = emptyName
	}
}

// crash ends a database alone, or with its host.
func (s *story) crash(h *dbHost) {
	h.db.up.Store(false)

	switch s.random.IntN(3) {
	case 0:
		s.tell("(" + h.name + " crashes)")
	case 1:
		s.tell("(" + h.name + " loses power)")
		s.killAgent(h)
		h.boots++
	case 2:
		s.tell("(" + h.name + " shuts down)")
		s.stopAgent(h)
		h.boots++
	}
}

// boot starts whatever is stopped on a host. The database has its last role, and accepts logins.
func (s *story) boot(h *dbHost) {
	h.db.up.Store(true)
	h.db.refuses.Store(false)
	s.startAgent(h)
}

func (s *story) promote(h *dbHost) {
	s.tell("(" + h.name + " is promoted)")
	h.db.up.Store(true)
	h.db.primary.Store(true)
	s.newest = h
}

// withReplica plays an episode that needs a replica to promote.
func (s *story) withReplica(play func(old, replica *dbHost)) bool {
	replica := s.pick(isReplica)
	if replica != nil {
		play(s.newest, replica)
	}
	return replica != nil
}

// inEitherOrder takes two steps, with a few seconds between them.
func (s *story) inEitherOrder(steps ...func()) {
	first := s.random.IntN(2)
	steps[first]()
	s.wait(1 + s.random.IntN(10))
	steps[1-first]()
}

func (s *story) failOver() bool {
	return s.withReplica(func(old, replica *dbHost) {
		s.inEitherOrder(func() { s.crash(old) }, func() { s.promote(replica) })
	})
}

func (s *story) failOverByRestart() bool {
	return s.withReplica(func(old, replica *dbHost) {
		s.crash(old)
		s.wait(1 + s.random.IntN(10))

		replica.db.up.Store(false)
		s.wait(2)
		s.promote(replica)
	})
}

func (s *story) failOverWithoutAgent() bool {
	return s.withReplica(func(old, replica *dbHost) {
		s.stopAgent(replica)
		s.crash(old)
		s.wait(1 + s.random.IntN(10))

		s.promote(replica)
		s.wait(2)
		s.startAgent(replica)
		s.mayNeedForce = s.leaveOnTerminate
	})
}

func (s *story) failOverWithoutServers() bool {
	return s.withReplica(func(old, replica *dbHost) {
		if s.random.IntN(2) == 0 {
			s.crash(old) // the servers still hear of that
			s.wait(3)
			s.stopServers()
		} else {
			s.stopServers()
			s.crash(old)
		}
		s.wait(2 + s.random.IntN(10))

		s.promote(replica)
		s.wait(2)
		if s.random.IntN(2) == 0 {
			s.tell("(" + old.name + " boots)")
			s.boot(old)
			s.wait(2)
		}
		s.startServers()
	})
}

func (s *story) switchOver() bool {
	return s.withReplica(func(old, replica *dbHost) {
		s.inEitherOrder(func() { old.db.primary.Store(false) }, func() { s.promote(replica) })
	})
}

// fence keeps the old primary running, but lets it refuse all logins.
func (s *story) fence() bool {
	return s.withReplica(func(old, replica *dbHost) {
		s.inEitherOrder(func() { old.db.refuses.Store(true) }, func() { s.promote(replica) })
	})
}

// bringBack starts a database that is down or fenced, with its old configuration.
func (s *story) bringBack() bool {
	h := s.pick(func(h *dbHost) bool { return h != s.newest && !isRunning(h) })
	if h != nil {
		s.tell("(" + h.name + " returns)")
		s.boot(h)
	}
	return h != nil
}

func (s *story) rebuild() bool {
	h := s.pick(s.isFormerPrimary)
	if h == nil {
		return false
	}

	h.db.up.Store(false)
	s.wait(2)
	h.db.primary.Store(false)
	s.boot(h)
	return true
}

func (s *story) reinstall() bool {
	s.replace(s.pick(func(h *dbHost) bool { return h != s.newest }))
	return true
}

// failOverLate promotes a replica only after the primary's host has been replaced.
func (s *story) failOverLate() bool {
	return s.withReplica(func(old, replica *dbHost) {
		s.newest = replica
		s.replace(old)
		s.settle()
		s.promote(replica)
	})
}

// replace puts a new host of the same name in the place of one. Its empty database is a primary, as a fresh Redis is.
func (s *story) replace(h *dbHost) {
	s.tell("(" + h.name + " is new)")

	h.db.up.Store(false)
	s.killAgent(h)
	h.boots++
	s.wait(4)
	s.removeNode(h)

	h.id += len(s.hosts)
	h.db.primary.Store(true)
	s.boot(h)
}

// absence takes a host out for a while, in one of the ways that must not give the name to a wrong database.
func (s *story) absence(h *dbHost) bool {
	if h == nil {
		return false
	}

	end := s.takeOut(h)
	s.wait(3)
	if h == s.newest {
		s.tempt()
	}
	s.settle()
	end()
	return true
}

func (s *story) takeOut(h *dbHost) (end func()) {
	switch s.random.IntN(5) {
	case 0:
		s.crash(h)
	case 1:
		s.tell("(the agent of " + h.name + " stops)")
		s.stopAgent(h)
	case 2:
		s.tell("(" + h.name + " dies, and is removed)")
		h.db.up.Store(false)
		s.killAgent(h)
		h.boots++
		s.wait(4)
		s.removeNode(h)
	case 3:
		s.tell("(" + h.name + " is in maintenance)")
		s.drained = h
		s.must(h.agent.store.As(nil).SetMaintenance("db", true, "", 0))
		return func() {
			s.drained = nil
			s.must(h.agent.store.As(nil).SetMaintenance("db", false, "", 0))
		}
	case 4:
		s.tell("(the file of " + h.name + " is removed)")
		s.drained = h
		s.loadFiles(h)
		return func() {
			s.drained = nil
			s.loadFiles(h, s.definition())
		}
	}
	return func() { s.boot(h) }
}

// tempt sometimes lets a wrong database appear while the primary is away. If the catalog has no instance left, the first
// claim would win, as the manual says.
func (s *story) tempt() {
	if len(s.snapshot().InstancesOf("db")) < 2 {
		return
	}

	switch s.random.IntN(4) {
	case 0:
		s.bringBack()
	case 1:
		s.reinstall()
	}
}

// fill lets a database refuse logins for a while. It still serves its callers, so a primary must keep its name.
func (s *story) fill() bool {
	h := s.pick(isRunning)
	if h == nil {
		return false
	}
	s.tell("(" + h.name + " is full)")

	hadName := s.named() == h
	h.db.refuses.Store(true)
	s.wait(1 + s.random.IntN(10))
	switch {
	case s.newest == nil:
		s.settle() // an equal that has denied the role looks promoted, and may take over after the grace
	case hadName && s.named() == nil:
		s.ending = emptyName
	}

	h.db.refuses.Store(false)
	return true
}

func (s *story) restartAgent() bool {
	h := s.pick(func(h *dbHost) bool { return h.agent != nil })
	s.tell("(on " + h.name + ")")

	s.stopAgent(h)
	s.wait(s.random.IntN(3))
	s.startAgent(h)
	return true
}

// forceInVain is refused. The following episodes show whether it has a later effect.
func (s *story) forceInVain() bool {
	h := s.pick(s.isFormerPrimary)
	if h != nil && s.force(h) {
		s.ending = wrongName
	}
	return h != nil
}

// detach turns a replica into a primary that gets no writes.
func (s *story) detach(secondsDown int) bool {
	return s.withReplica(func(_, replica *dbHost) {
		replica.db.up.Store(false)
		s.wait(secondsDown)
		replica.db.up.Store(true)
		replica.db.primary.Store(true)
	})
}

// transferState lets a node rejoin its equals. Its donor denies the role meanwhile.
func (s *story) transferState() bool {
	joiner := s.pick(isRunning)
	donor := s.pick(func(h *dbHost) bool { return h != joiner })

	s.crash(joiner)
	s.wait(s.random.IntN(10))
	donor.db.primary.Store(false)
	s.wait(8)

	donor.db.primary.Store(true)
	s.boot(joiner)
	return true
}

func (s *story) backUp() bool {
	h := s.pick(isRunning)
	h.db.primary.Store(false)
	s.settle()
	h.db.primary.Store(true)
	return true
}
