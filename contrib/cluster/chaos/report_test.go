//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
)

// requested matches the report that good returns.
var requested = options{kills: 2, restarts: 1, deaths: 3, outages: 1}

func good() *report {
	return &report{
		Kills: 2, Restarts: servers + clients - 1, Returns: len(stayingSignals), Deaths: 3, Outages: 1,
		Queries: 1000, Writes: 100, FailedWrites: 5, GapP99: 3, DetectionP99: 2.5,
	}
}

func TestValidate(t *testing.T) {
	if err := good().validate(requested); err != nil {
		t.Errorf("a good run fails: %v", err)
	}
	for want, spoil := range map[string]func(*report, *options){
		"1 queries failed, first: c1: badly":                              func(r *report, _ *options) { r.Failed, r.Failures = 1, []string{"c1: badly"} },
		"a healthy instance was missing from 1 answers, first: c1: badly": func(r *report, _ *options) { r.Dropped, r.Failures = 1, []string{"c1: badly"} },
		"3 locks were lost": func(r *report, _ *options) { r.LostLocks = 3 },
		"1 restarts of the stable client happened, want 2":  func(r *report, _ *options) { r.Returns = 1 },
		"2 acknowledged writes are lost":                    func(r *report, _ *options) { r.Lost = 2 },
		"nothing was tried: 0 queries, 100 writes":          func(r *report, _ *options) { r.Queries = 0 },
		"nothing was tried: 1000 queries, 0 writes":         func(r *report, _ *options) { r.Writes = 0 },
		"1 kills of a leader happened, want 2":              func(r *report, _ *options) { r.Kills = 1 },
		"3 restarts happened, want 4":                       func(r *report, _ *options) { r.Restarts = 3 },
		"3 deaths of a client happened, want 4":             func(_ *report, o *options) { o.deaths = 4 },
		"1 operations happened, want 0":                     func(r *report, _ *options) { r.Operations = 1 },
		"0 outages happened, want 1":                        func(r *report, _ *options) { r.Outages = 0 },
		"nothing could be written for 3.000 s, bound 2s":    func(_ *report, o *options) { o.within = 2 * time.Second },
		"a dead client stayed in DNS for 2.500 s, bound 2s": func(r *report, o *options) { r.GapP99, o.within = 1, 2*time.Second },
	} {
		r, o := good(), requested
		spoil(r, &o)
		if err := r.validate(o); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestSummarize(t *testing.T) {
	all := []time.Duration{3 * time.Second, time.Second, 2 * time.Second, 1500500 * time.Microsecond}
	if n, p50, p99 := summarize(all); n != 4 || p50 != 1.501 || p99 != 3 {
		t.Errorf("figures are %d, %v, %v", n, p50, p99)
	}
	if all[0] != 3*time.Second {
		t.Error("the list was put in order in place")
	}
	if n, p50, p99 := summarize(nil); n != 0 || p50 != 0 || p99 != 0 {
		t.Errorf("figures of nothing are %d, %v, %v", n, p50, p99)
	}
}

func TestSecondsAreShort(t *testing.T) {
	got, err := json.Marshal(seconds(2868*time.Millisecond + 700*time.Microsecond))
	if err != nil || string(got) != "2.869" {
		t.Errorf("2.8687 s is %s, %v", got, err)
	}
}

func TestPrintEndsInALineOfJSON(t *testing.T) {
	r := good()
	r.setVerdict(errors.New("two\nlines"))
	var out bytes.Buffer
	r.print(&out)
	lines := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
	var back report
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &back); err != nil {
		t.Fatal(err)
	}
	if back.Kills != 2 || back.FailedWrites != 5 || back.Verdict != "two\nlines" {
		t.Errorf("came back as %+v", back)
	}
}

func TestLongestGap(t *testing.T) {
	at := func(ms int) time.Time { return time.Unix(1000, 0).Add(time.Duration(ms) * time.Millisecond) }
	for _, c := range []struct {
		name  string
		acked []int // milliseconds from the moment
		want  int   // milliseconds; -1: not over yet
	}{
		{"nothing was written", nil, -1},
		{"nothing since", []int{-20, -10}, -1},
		{"only what was on its way", []int{-10, 5, 100}, -1},
		{"one pause", []int{-30, -10, 740, 742}, 750},
		{"a pause after what was on its way", []int{-10, 5, 8, 900}, 892},
		{"a pause before what came soon", []int{-10, 60, 62, 101}, 70},
		{"the first write ever", []int{300}, 300},
	} {
		var acked []ack
		for _, ms := range c.acked {
			acked = append(acked, ack{at: at(ms)})
		}
		got, on := longestGap(acked, at(0))
		if on != (c.want >= 0) || on && got != time.Duration(c.want)*time.Millisecond {
			t.Errorf("%s: %v, %v, want %d ms", c.name, got, on, c.want)
		}
	}
}

func TestMissing(t *testing.T) {
	acked := []ack{{key: "chaos/1"}, {key: "chaos/2"}, {key: "chaos/3"}}
	if n := missing(acked, []string{"chaos/0", "chaos/2"}); n != 2 {
		t.Errorf("%d are missing, want 2", n)
	}
}

func TestStagesOfRound(t *testing.T) {
	all := []stage{{tag: "accepted"}, {tag: "sent"}, {tag: "required"}}
	for round, want := range []string{"accepted sent required ", "sent accepted ", "accepted sent required "} {
		got := ""
		for _, s := range stagesOfRound(all, round) {
			got += s.tag + " "
		}
		if got != want {
			t.Errorf("round %d has %s, want %s", round, got, want)
		}
	}
}
