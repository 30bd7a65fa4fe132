package probes

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// changesOf runs an HTTP check for a time. It returns each change of its status or condition, as "SECONDS:WHAT".
//
// replies has a word for each probe, and the last one repeats. A word is "ok", "503", or the time that a success takes.
// "3*ok" stands for three words.
func changesOf(t *testing.T, def catalog.CheckDefinition, replies string, lasts time.Duration) (changes string, probes int) {
	var words []string
	for word := range strings.FieldsSeq(replies) {
		times := 1
		if count, rest, repeats := strings.Cut(word, "*"); repeats {
			times, _ = strconv.Atoi(count)
			word = rest
		}
		for range times {
			words = append(words, word)
		}
	}

	reply := func(ctx context.Context, def *catalog.CheckDefinition) Result {
		word := words[min(probes, len(words)-1)]
		probes++
		if word == "503" {
			return Result{Status: catalog.Critical, Output: word}
		}

		takes, _ := time.ParseDuration(word) // "ok" takes no time
		return (&spy{takes: takes}).probe(ctx, def)
	}

	synctest.Test(t, func(t *testing.T) {
		began, o := time.Now(), &recorder{}
		r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay = time.Nanosecond })
		r.kinds[catalog.KindHTTP] = periodic(10*time.Second, stateless(reply))

		def.ID, def.HTTP = "c", "http://127.0.0.1:1/"
		def.Status = catalog.Passing
		r.Reconcile([]catalog.CheckDefinition{def}, nil)
		advance(lasts)
		r.Close()

		last := "passing"
		for _, report := range o.take() {
			is := string(report.status)
			if report.condition != "" {
				is = string(report.condition)
			}
			if is != last {
				changes += fmt.Sprintf(" %v:%s", report.seen.Sub(began).Seconds(), is)
			}
			last = is
		}
	})
	return strings.TrimSpace(changes), probes
}

func TestFastCheck(t *testing.T) {
	type def = catalog.CheckDefinition
	for _, c := range []struct {
		name          string
		def           def
		replies, want string
	}{
		{"one error is never confirmed", def{}, "3*ok 503 ok", "3:unconfirmed 3.25:passing"},
		{"nor are errors for under 2 s", def{}, "3*ok 8*503 ok", "3:unconfirmed 5:passing"},
		{"errors for 2 s are", def{}, "3*ok 10*503 ok", "3:unconfirmed 5:critical 7:passing"},
		{"a slow reply confirms no error", def{}, "3*ok 503 5s ok", "3:unconfirmed 8.25:passing"},
		{"a hang does", def{}, "3*ok 503 1h", "3:unconfirmed 13.25:critical"},
		{"a threshold comes before the 2 s", def{FailuresBeforeCritical: 2}, "3*ok 503", "4:unconfirmed 6:critical"},

		{"a hang is late until the timeout", def{}, "3*ok 1h", "4.25:late 13:unconfirmed 15.25:critical"},
		{"or until its own timeout", def{Timeout: 3 * time.Second}, "3*ok 1h", "4.25:late 6:unconfirmed 8.25:critical"},
		{"a prompt reply ends the lateness", def{}, "3*ok 4s ok", "4.25:late 7:passing"},
		{"a slow one does not", def{}, "9*ok 3*5s ok", "10.25:late 24:passing"},
		{"a lost SYN is not late", def{}, "3*ok 1.05s ok", ""},
		{"nor is an endpoint that always takes 2 s", def{}, "2s", ""},
		{"until it takes twice as long", def{}, "3*2s 5s 2s", "10:late 13:passing"},
		{"a slow start sets no pace", def{}, "8s 2*ok 4s ok", "11.25:late 14:passing"},
		{"a lasting change does", def{}, "40*ok 2s", "41.25:late 74:passing"},
		{"a relapse needs a calm time", def{}, "3*ok 2s ok 2s ok", "4.25:late 5:passing 7.25:late 12:passing"},
		{"unless it is a minute later", def{}, "3*ok 2s 60*ok 2s ok", "4.25:late 5:passing 66.25:late 67:passing"},
		{"or the program restarts", def{}, "3*ok 2s ok 2s 503 ok", "4.25:late 5:passing 7.25:late 8:unconfirmed 8.25:passing"},

		{"a check with an interval is never late", def{Interval: time.Second, Timeout: 10 * time.Second}, "3*ok 1h", "13:critical"},
	} {
		if got, _ := changesOf(t, c.def, c.replies, 2*time.Minute); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// However often an endpoint is slow, it causes at most four changes a minute.
func TestWaveringCausesFewChanges(t *testing.T) {
	for _, prompt := range []int{1, 2, 5, 10, 20, 33, 70} {
		replies := strings.Repeat(fmt.Sprint(prompt, "*ok 1.3s "), 1000)
		changes, _ := changesOf(t, catalog.CheckDefinition{}, replies, 20*time.Minute)
		if n := len(strings.Fields(changes)); n == 0 || n > 4*20 {
			t.Errorf("one slow reply after %d prompt ones causes %d changes in 20 minutes", prompt, n)
		}
	}
}

func TestRetryAfterAFailure(t *testing.T) {
	type def = catalog.CheckDefinition
	for _, c := range []struct {
		name          string
		def           def
		replies, want string
		probes        int // in 59 s
	}{
		{"a passing check keeps its pace", def{}, "ok", "", 6},
		{"one error costs a second", def{}, "ok 503 ok", "10:critical 11:passing", 7},
		{"the delay doubles", def{}, "ok 3*503 ok", "10:critical 17:passing", 9},
		{"up to the interval", def{}, "ok 503", "10:critical", 9},
		{"failures count by the interval", def{FailuresBeforeCritical: 3}, "ok 3*503 ok", "30:critical 31:passing", 7},
		{"so do successes", def{SuccessBeforePassing: 3}, "ok 503 ok", "10:critical 31:passing", 7},
		{"and flapping", def{FlapLimit: 2}, "ok 503 ok 503 ok", "10:critical 11:passing 21:critical 22:passing", 8},
		{"which still holds a check", def{FlapLimit: 2}, "ok 503 2*ok 503 ok", "10:critical 11:passing 31:critical 51:passing", 7},
	} {
		c.def.Interval = 10 * time.Second
		if got, probes := changesOf(t, c.def, c.replies, 59*time.Second); got != c.want || probes != c.probes {
			t.Errorf("%s: %q by %d probes, want %q by %d", c.name, got, probes, c.want, c.probes)
		}
	}
}

func fastCheck(id string) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, HTTP: "http://127.0.0.1:1/"}
}

func TestHangingFastChecksDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxConcurrent = 2 })
		defer r.Close()

		reply := func(ctx context.Context, def *catalog.CheckDefinition) Result {
			if strings.HasPrefix(def.ID, "hangs") {
				<-ctx.Done()
			}
			return Result{Status: catalog.Passing}
		}
		r.stubProbe(reply)
		r.kinds[catalog.KindHTTP] = periodic(10*time.Second, stateless(reply))

		r.Reconcile([]catalog.CheckDefinition{
			fastCheck("hangs1"), fastCheck("hangs2"), fastCheck("fast"), tcpCheck("tcp", time.Second),
		}, nil)
		advance(4900 * time.Millisecond)

		probes := map[string]int{}
		for _, report := range o.take() {
			probes[report.id]++
		}
		if probes["fast"] != 5 || probes["tcp"] != 5 {
			t.Errorf("probes in 5 s: %v, want 5 of each healthy check", probes)
		}
	})
}

// The agent is down for 3 s. Its first report afterwards must be what it would have been without the restart.
func TestFastCheckAcrossARestart(t *testing.T) {
	takes := func(d time.Duration) probe { return (&spy{takes: d}).probe }

	for _, c := range []struct {
		name          string
		before, after probe
		want          catalog.Condition // of a passing check
	}{
		{"a slow reply confirms no error", scripted("PPCCCCC"), takes(time.Second), ""},
		{"a hang is late", takes(0), takes(time.Hour), health.Late},
		{"an endpoint that always takes 2 s is not", takes(2 * time.Second), takes(2 * time.Second), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := &recorder{}
			dir := t.TempDir()
			run := func(p probe, status catalog.Status) []report {
				r, kill := restartable(t, dir, o, p)
				r.kinds[catalog.KindHTTP] = periodic(10*time.Second, stateless(p))
				r.Reconcile([]catalog.CheckDefinition{fastCheck("c")}, map[string]catalog.Status{"c": status})
				advance(2900 * time.Millisecond)

				reports := o.take()
				dir = kill()
				return reports
			}

			before := run(c.before, catalog.Passing)
			advance(3 * time.Second)

			after := run(c.after, before[len(before)-1].status)
			if len(after) == 0 || after[0].status != catalog.Passing || after[0].condition != c.want {
				t.Errorf("%s: reports %+v, want passing with the condition %q", c.name, after, c.want)
			}
		})
	}
}
