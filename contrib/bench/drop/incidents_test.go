//go:build linux

package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestFaultDecidesReplies(t *testing.T) {
	for _, c := range []struct {
		name        string
		fault       fault
		path        string
		least, most int // errors in 1,000 replies
	}{
		{"a healthy instance never fails", fault{}, "/health", 0, 0},
		{"errors reach callers", fault{errorShare: 1}, "/", 1000, 1000},
		{"a fault of probes spares callers", fault{errorShare: 1, onlyProbes: true}, "/", 0, 0},
		{"a share of the probes fails", fault{errorShare: 0.05, onlyProbes: true}, "/health", 30, 70},
	} {
		instance := newFaultyInstance(1)
		instance.set(c.fault)

		failed := 0
		for range 1000 {
			if status, _ := instance.reply(c.path); status != http.StatusOK {
				failed++
			}
		}

		if failed < c.least || failed > c.most {
			t.Errorf("%s: %d errors, want %d to %d", c.name, failed, c.least, c.most)
		}
	}
}

func TestCopiesSpreadEvenlyBetweenProbes(t *testing.T) {
	for _, in := range incidents {
		for _, interval := range []time.Duration{defaultInterval, 2 * time.Second, slowInterval} {
			var phases []time.Duration
			for n := range in.copies {
				phases = append(phases, offsetOf(n, in.copies)%interval)
			}
			slices.Sort(phases)

			want := interval / time.Duration(in.copies)
			for n := 1; n < len(phases); n++ {
				if gap := phases[n] - phases[n-1]; (gap - want).Abs() > time.Millisecond {
					t.Errorf("%s at %v: two copies are %v apart, want %v", in.name, interval, gap, want)
				}
			}
		}
	}
}

func TestColumnsGetTheSameIncident(t *testing.T) {
	picked := []incident{{name: "any", window: time.Minute, copies: 1}}
	episodes := schedule(picked, []*program{{name: thisTree}, {name: consul}}, options{seed: 7})

	first := episodes[0]
	luck := first.rng.Uint64()
	for _, e := range episodes[1:] {
		if e.delay != first.delay || e.offset != first.offset || e.rng.Uint64() != luck {
			t.Errorf("%s has other times or random numbers than %s", e.column, first.column)
		}
	}
}

func TestIncidentTable(t *testing.T) {
	for _, c := range []struct{ name, incident, want string }{
		{"a single copy has no range", "none", "nothing fails lost requests of 1500 0 1 2"},
		{"copies have a mean and a range", "slow", "of 900 3 (0-6) 4 (1-7) 5 (2-8)"},
		{"only muster has variants", "together", "with last_passing lost requests of 150 21 (1-41) - -"},
		{"HAProxy has no sessions", "stall", "figure muster Consul /health"},
	} {
		picked, err := pickIncidents([]string{c.incident})
		if err != nil {
			t.Fatal(err)
		}

		episodes := schedule(picked, []*program{{name: thisTree}, {name: consul}}, options{})
		for i, e := range episodes {
			e.results = []float64{float64(i)}
		}

		var out strings.Builder
		tabulate(episodes).print(&out)

		if words := strings.Join(strings.Fields(out.String()), " "); !strings.Contains(words, c.want) {
			t.Errorf("%s: the table lacks %q:\n%s", c.name, c.want, &out)
		}
	}
}

func TestOnlyALossWithoutAFaultVoidsTheRun(t *testing.T) {
	for _, c := range []struct {
		name    string
		episode episode
		void    bool
	}{
		{"the control loses nothing", episode{incident: incident{control: true}}, false},
		{"the control loses a request", episode{incident: incident{control: true}, losses: []string{"timeout"}}, true},
		{"another incident loses a request", episode{losses: []string{"timeout"}}, false},
	} {
		if err := checkControls([]*episode{&c.episode}); (err != nil) != c.void {
			t.Errorf("%s: the error is %v, want one: %t", c.name, err, c.void)
		}
	}
}

func TestCauseOfLoss(t *testing.T) {
	for want, err := range map[string]error{
		"lookup: no such host": &net.OpError{Err: &net.DNSError{Name: "web", Err: "no such host"}},
		"timeout":              context.DeadlineExceeded,
		"connection refused":   &net.OpError{Err: syscall.ECONNREFUSED},
		"503":                  errors.New("503"),
	} {
		if got := causeOf(&url.Error{Err: err}); got != want {
			t.Errorf("the cause is %q, want %q", got, want)
		}
	}
}

func TestRunningServersOfHAProxy(t *testing.T) {
	const header = "1\n# be_id be_name srv_id srv_name srv_addr srv_op_state\n"
	for _, c := range []struct {
		name, reply string
		want        set
		fails       bool
	}{
		{"the first is down", header + "2 web 1 s0 127.1.9.101 0\n2 web 2 s1 127.1.9.102 2\n\n", 0b10, false},
		{"a line is cut", header + "2 web 1", 0, true},
		{"no reply", "", 0, true},
	} {
		got, err := runningServers(c.reply)
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%s: got %02b and error %v, want %02b", c.name, got, err, c.want)
		}
	}
}
