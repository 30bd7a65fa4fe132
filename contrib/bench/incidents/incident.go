// Package incidents plays incidents of a service in virtual time, and counts the requests that its callers lose.
//
// muster takes part with its real code: a [probes.Runner] sends HTTP requests, and package health decides who is in the
// answer. The instances, their callers and the peers of muster are models. Every policy meets the same requests.
//
// Virtual time needs a test, so this command prints the tables:
//
//	go test ./contrib/bench/incidents -run Tables -v -timeout 0 -incidents 100
package incidents

import (
	"math/rand/v2"
	"time"
)

const (
	ms  = time.Millisecond
	sec = time.Second

	// All times of an incident are offsets. Probes begin at the start, and losses count from 0 on.
	start = -20 * sec
	never = 1000 * time.Hour
)

// Incident is a service, its callers, and what happens to it.
type Incident struct {
	seed   uint64
	window time.Duration // losses count until then
	faults [][]fault     // of each instance, in the order of their start

	workers   int // of each instance; 0 means no limit
	server    serverKind
	shedAfter time.Duration
	cancels   bool // an instance does not work on a request whose caller has left

	requests  []request
	timeout   time.Duration // of callers
	triesNext bool          // callers try the next address after a refused connection
}

// serverKind says how an instance treats more requests than it has workers.
type serverKind int

const (
	queues   serverKind = iota // they wait, and so do probes: gunicorn, PHP-FPM, Puma
	bypasses                   // they wait for a pool, and probes do not: Go, Node
	sheds                      // those that would wait for longer than shedAfter get 503, and so do probes
)

// faultKind says what a fault does.
type faultKind int

const (
	failures faultKind = iota // a share of the requests get 503, after the delay
	resets                    // a share of the connections are reset
	delays                    // a share of the requests take longer by the delay
	weak                      // all work takes longer by a factor
	frozen                    // nothing runs
	closed                    // the port is closed, and the requests that have arrived are finished
	crashed                   // the port is closed, and the requests that have arrived are reset
)

type fault struct {
	kind       faultKind
	from, to   time.Duration
	share      float64
	delay      time.Duration
	factor     float64
	onlyProbes bool
}

func (f *fault) activeAt(at time.Duration) bool { return f.from <= at && at < f.to }
func (f *fault) closesPort() bool               { return f.kind == closed || f.kind == crashed }

// request is one call. Its two random numbers are fixed beforehand, so that they are the same for all policies.
type request struct {
	at, work time.Duration
	pick     float32 // chooses among the addresses of the answer
	luck     float32 // decides whether a partial fault hits it
}

// stream names a use of random numbers. Each has its own sequence, so that no use shifts another.
type stream uint64

const (
	planStream stream = iota << 32
	phaseStream
	probeStream
)

func random(seed uint64, s stream, instance int) *rand.Rand {
	return rand.New(rand.NewPCG(seed, uint64(s)+uint64(instance)))
}

// firstProbe returns when a policy first probes an instance. The first probes are spread over an interval.
func (in *Incident) firstProbe(instance int, interval time.Duration) time.Duration {
	return start + scale(interval, random(in.seed, phaseStream, instance).Float64())
}

func scale(d time.Duration, by float64) time.Duration { return time.Duration(float64(d) * by) }
