//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// incident is something that happens to a service, and what is measured meanwhile.
type incident struct {
	name, title string
	control     bool // a lost request voids the run
	instances   int
	affected    int // how many instances have the fault, from the first on
	fault       fault
	gunicorn    bool          // the instances are real gunicorns, which pause in place of a fault
	interval    time.Duration // of the check; 0 leaves each program its usual one
	window      time.Duration // for how long it is measured
	rate        int           // the caller's requests per second
	copies      int           // how many services go through it; see [offsetOf] for good numbers
	gauges      []*gauge
	variants    []variant // measured besides the default settings
}

// variant is a setting that only this tree's services get. The zero value stands for the default settings.
type variant struct {
	name  string
	check map[string]any
	guard map[string]any
}

var (
	flapLimit     = variant{name: "flap_limit 4", check: map[string]any{"flap_limit": 4}}
	longFlapLimit = variant{name: "flap_limit 4 in 5m", check: map[string]any{"flap_limit": 4, "flap_window": "5m"}}
	threshold     = variant{name: "failures_before_critical 3", check: map[string]any{"failures_before_critical": 3}}
	lastPassing   = variant{name: "last_passing", guard: map[string]any{"when_all_critical": "last_passing"}}
)

var incidents = []incident{
	{
		name: "none", title: "nothing fails", control: true,
		instances: 3,
		window:    5 * time.Minute, rate: 5, copies: 1,
		gauges: []*gauge{lostRequests},
	},
	{
		// A fault falls anywhere between two probes, so the mean time of seven copies can be off by 0.2 s. These copies
		// have no callers, which makes many of them cheap.
		name: "errors", title: "one of three answers 503, without callers",
		instances: 3, affected: 1, fault: fault{errorShare: 1},
		window: 15 * time.Second, copies: 71,
		gauges: []*gauge{timeUntilOut},
	},
	{
		name: "one", title: "one of three answers 503",
		instances: 3, affected: 1, fault: fault{errorShare: 1},
		window: 30 * time.Second, rate: 10, copies: 7,
		gauges:   []*gauge{lostRequests},
		variants: []variant{threshold},
	},
	{
		name: "two", title: "two of three answer 503",
		instances: 3, affected: 2, fault: fault{errorShare: 1},
		window: 30 * time.Second, rate: 10, copies: 7,
		gauges: []*gauge{lostRequests},
	},
	{
		name: "hang", title: "one of three hangs",
		instances: 3, affected: 1, fault: fault{delay: time.Hour},
		window: 30 * time.Second, rate: 10, copies: 7,
		gauges: []*gauge{lostRequests, timeUntilOut},
	},
	{
		name: "half", title: "one of three fails half of its requests",
		instances: 3, affected: 1, fault: fault{errorShare: 0.5},
		window: 90 * time.Second, rate: 10, copies: 7,
		gauges:   []*gauge{lostRequests},
		variants: []variant{flapLimit, threshold},
	},
	{
		name: "slow", title: "one of three slows down to 3 s",
		instances: 3, affected: 1, fault: fault{delay: 3 * time.Second},
		window: 90 * time.Second, rate: 10, copies: 3,
		gauges: []*gauge{lostRequests},
	},
	{
		name: "stall", title: "/health fails for 3 to 4.5 s",
		instances: 1, affected: 1,
		fault:  fault{errorShare: 1, onlyProbes: true, lasts: span{3 * time.Second, 4500 * time.Millisecond}},
		window: 15 * time.Second, copies: 21,
		gauges: []*gauge{endedSessions},
	},
	{
		name: "noise", title: "5 % of the probes of three fail",
		instances: 3, affected: 3, fault: fault{errorShare: 0.05, onlyProbes: true},
		window: 5 * time.Minute, copies: 3,
		gauges: []*gauge{healthChanges},
	},
	{
		name: "noise-ten", title: "5 % of the probes of ten fail",
		instances: 10, affected: 10, fault: fault{errorShare: 0.05, onlyProbes: true},
		window: 5 * time.Minute, rate: 2, copies: 1,
		gauges:   []*gauge{lostRequests, healthChanges, timeListed},
		variants: []variant{flapLimit, longFlapLimit, threshold},
	},
	{
		name: "gunicorn", title: "two gunicorns at 70 % pause for 2 s",
		instances: 2, gunicorn: true,
		window: 5 * time.Minute, rate: 50, copies: 1,
		gauges: []*gauge{lostRequests},
	},
	{
		name: "interval", title: "interval 10s, half of all requests fail",
		instances: 1, affected: 1, fault: fault{errorShare: 0.5}, interval: 10 * time.Second,
		window: 5 * time.Minute, copies: 11,
		gauges: []*gauge{timeListed},
	},
	{
		name: "together", title: "all three fail their checks for 1 to 3 s",
		instances: 3, affected: 3,
		fault:  fault{errorShare: 1, onlyProbes: true, lasts: span{time.Second, 3 * time.Second}},
		window: 15 * time.Second, rate: 10, copies: 11,
		gauges:   []*gauge{lostRequests},
		variants: []variant{lastPassing},
	},
}

// requests returns how many requests the caller makes.
func (in incident) requests() int { return in.rate * int(in.window/time.Second) }

func incidentNames() string {
	var names []string
	for _, in := range incidents {
		names = append(names, in.name)
	}
	return strings.Join(names, ", ")
}

// pickIncidents returns the named incidents, or all if there are no names.
func pickIncidents(names []string) ([]incident, error) {
	if len(names) == 0 {
		return incidents, nil
	}

	var picked []incident
	for _, name := range names {
		i := slices.IndexFunc(incidents, func(in incident) bool { return in.name == name })
		if i < 0 {
			return nil, fmt.Errorf("%q is not one of %s", name, incidentNames())
		}
		picked = append(picked, incidents[i])
	}
	return picked, nil
}
