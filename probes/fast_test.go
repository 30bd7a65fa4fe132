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
// replies has a word for each probe, and the last one repeats. A word is "ok", "503", "refused", "reset", the time
// that a success takes, or that of an error, as in "503@1s". "3*ok" stands for three words.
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
		if word == "refused" || word == "reset" {
			return Result{Status: catalog.Critical, Output: word, Unanswered: true, Refused: word == "refused"}
		}
		if code, delay, _ := strings.Cut(word, "@"); code == "503" {
			takes, _ := time.ParseDuration(delay)
			<-time.After(takes)
			return Result{Status: catalog.Critical, Output: code}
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
			if report.condition == health.Late {
				is = report.cause.Word()
			}
			if is != last {
				changes += fmt.Sprintf(" %v:%s", float64(report.seen.Sub(began).Milliseconds())/1000, is)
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
		{"one error changes nothing", def{}, "3*ok 503 ok", ""},
		{"nor does one reset", def{}, "3*ok reset ok", ""},
		{"nor one refusal that the watch does not see", def{}, "3*ok refused ok", ""},
		{"a second failure is critical, until the next regular probe", def{}, "3*ok 2*503 ok", "3.15:unconfirmed 4:passing"},
		{"whatever their kinds", def{}, "3*ok reset 503 ok", "3.15:unconfirmed 4:passing"},
		{"errors of 200 ms take two probes", def{}, "3*ok 2*503@200ms ok", "3.4:unconfirmed 4:passing"},
		{"a slower one counts at once", def{}, "3*ok 503@210ms ok", "3.21:unconfirmed 4:passing"},
		{"an error before a hang is slow", def{}, "3*ok 503 5s ok", "4.4:slow 8.15:passing"},

		{"errors for 5 s are not confirmed", def{}, "3*ok 7*503 ok", "3.15:unconfirmed 9:passing"},
		{"longer ones are", def{}, "3*ok 8*503 ok", "3.15:unconfirmed 9:critical 10:passing"},
		{"a closed port is confirmed after 2 s", def{}, "3*ok refused", "3.15:unconfirmed 6:critical"},
		{"so are resets", def{}, "3*ok reset", "3.15:unconfirmed 6:critical"},
		{"also after errors", def{}, "3*ok 4*503 refused", "3.15:unconfirmed 6:critical"},
		{"a slow reply confirms no error", def{}, "3*ok 2*503 7s ok", "3.15:unconfirmed 11:slow 11:passing"},
		{"a hang does", def{}, "3*ok 2*503 1h", "3.15:unconfirmed 14:critical"},

		{"failures that return are flaky, until six probes pass", def{}, "3*ok 2*503 ok 2*503 ok",
			"3.15:unconfirmed 4:passing 5.15:unconfirmed 6:flaky 11:passing"},
		{"resets count too", def{}, "3*ok 2*reset ok 2*reset ok", "3.15:unconfirmed 4:passing 5.15:unconfirmed 6:flaky 11:passing"},
		{"so do failures that a second probe has not confirmed", def{}, "3*ok 503 ok 503 ok 503 ok 503 ok 503 ok", "7.15:flaky 12:passing"},
		{"four of them are too few", def{}, "3*ok 503 ok 503 ok 503 ok 503 ok", ""},
		{"so is one probe in three", def{}, "3*ok" + strings.Repeat(" 503 2*ok", 50), ""},
		{"one outage is not flaky, however long", def{}, "3*ok 30*503 ok", "3.15:unconfirmed 9:critical 32:passing"},
		{"a failure soon after it is", def{}, "3*ok 4*503 ok 503 ok", "3.15:unconfirmed 6:passing 7.15:flaky 12:passing"},
		{"each failure prolongs that", def{}, "3*ok 4*503 ok 503 5*ok 503 ok", "3.15:unconfirmed 6:passing 7.15:flaky 14:passing"},
		{"lasting errors of a flaky instance are confirmed", def{}, "3*ok 4*503 ok 503 ok 503",
			"3.15:unconfirmed 6:passing 7.15:flaky 8.15:unconfirmed 14:critical"},
		{"its resets get the 5 s of errors", def{}, "3*ok 2*reset ok reset", "3.15:unconfirmed 4:passing 5.15:unconfirmed 11:critical"},
		{"its closed port does not", def{}, "3*ok 2*reset ok refused", "3.15:unconfirmed 4:passing 5.15:unconfirmed 8:critical"},
		{"nor does its hang", def{}, "3*ok 2*reset ok 1h", "3.15:unconfirmed 4:passing 6.25:slow 15:unconfirmed 17.25:critical"},
		{"a hang makes it slow", def{}, "3*ok 4*503 ok 503 ok 3s ok", "3.15:unconfirmed 6:passing 7.15:flaky 9.25:slow 11:flaky 14:passing"},

		{"a threshold comes before the 2 s", def{FailuresBeforeCritical: 2}, "3*ok 503", "4:unconfirmed 6:critical"},
		{"and is never flaky", def{FailuresBeforeCritical: 2}, "3*ok" + strings.Repeat(" 503 ok", 20), ""},
		{"its failures get four probes a second", def{FailuresBeforeCritical: 2}, "3*ok 3*503 ok", "4:unconfirmed 4.5:passing"},
		{"and below it they end no slowness", def{FailuresBeforeCritical: 2}, "3*ok 3s 503 ok", "4.25:slow 7:passing"},
		{"with flap_limit, the first error counts", def{FlapLimit: 4}, "3*ok 503", "3:unconfirmed 5:critical"},
		{"also with success_before_passing", def{SuccessBeforePassing: 2}, "3*ok 503", "3:unconfirmed 5:critical"},

		{"a hang is slow until the timeout", def{}, "3*ok 1h", "4.25:slow 13:unconfirmed 15.25:critical"},
		{"or until its own timeout", def{Timeout: 3 * time.Second}, "3*ok 1h", "4.25:slow 6:unconfirmed 8.25:critical"},
		{"a prompt reply ends the slowness", def{}, "3*ok 4s ok", "4.25:slow 7:passing"},
		{"a slow one does not", def{}, "9*ok 3*5s ok", "10.25:slow 24:passing"},
		{"a lost SYN is not slow", def{}, "3*ok 1.05s ok", ""},
		{"nor is an endpoint that always takes 2 s", def{}, "2s", ""},
		{"until it takes twice as long", def{}, "3*2s 5s 2s", "10:slow 13:passing"},
		{"a slow start sets no pace", def{}, "8s 2*ok 4s ok", "11.25:slow 14:passing"},
		{"a lasting change does, after ten minutes", def{}, "40*ok 2s", "41.25:slow 642:passing"},
		{"failed probes never do", def{}, "3*ok 40*503@1s ok 1.6s ok", "4:unconfirmed 9:critical 43:passing 45.25:slow 45.6:passing"},
		{"each slowness ends with a prompt reply", def{}, "3*ok 2s ok 2s ok", "4.25:slow 5:passing 7.25:slow 8:passing"},

		{"after a restart, a slower pace is usual within 20 s", def{}, "40*ok 2*refused 2s", "40.15:unconfirmed 43:slow 59:passing"},
		{"and after errors at its start", def{}, "40*ok 2*refused 2*503 2s", "40.15:unconfirmed 45:slow 61:passing"},
		{"but not once the new program has been prompt", def{}, "40*ok 2*refused ok 2s", "40.15:unconfirmed 41:passing 43.25:slow 644:passing"},
		{"nor if the old one was slow", def{}, "40*ok 5*2s 2*refused 2s", "41.25:slow 50.15:unconfirmed 53:slow 653:passing"},
		{"unless it had recovered", def{}, "40*ok 5*2s ok 2*refused 2s", "41.25:slow 50:passing 51.15:unconfirmed 54:slow 70:passing"},
		{"a second restart keeps the short wait", def{}, "40*ok 2*refused 2*2s 2*refused 2s",
			"40.15:unconfirmed 43:slow 45.15:unconfirmed 48:slow 64:passing"},
		{"errors are no restart", def{}, "40*ok 2*503 2s", "40.15:unconfirmed 43:slow 643:passing"},
		{"nor are resets", def{}, "40*ok 2*reset 2s", "40.15:unconfirmed 43:slow 643:passing"},
		{"nor is a probe that was cut short", def{}, "40*ok 2*1h 2s", "41.25:slow 50:unconfirmed 52.25:critical 54.25:slow 654.25:passing"},

		{"a check with an interval is never slow", def{Interval: time.Second, Timeout: 10 * time.Second}, "3*ok 1h", "13:critical"},
	} {
		if got, _ := changesOf(t, c.def, c.replies, 15*time.Minute); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAFailingFastCheckProbesOnceASecond(t *testing.T) {
	for _, replies := range []string{"503", "refused"} {
		if _, probes := changesOf(t, catalog.CheckDefinition{}, replies, 9500*time.Millisecond); probes != 11 {
			t.Errorf("%s for 10 s gets %d probes, want 10 and a second one", replies, probes)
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
		{"and flapping", def{FlapLimit: 2}, "ok 503 ok 503 ok", "10:critical 11:passing 21:critical 31:passing", 7},
		{"which still holds a check", def{FlapLimit: 2}, "ok 503 2*ok 503 ok", "10:critical 11:passing 31:critical 51:passing", 7},
	} {
		c.def.Interval = 10 * time.Second
		if got, probes := changesOf(t, c.def, c.replies, 59*time.Second); got != c.want || probes != c.probes {
			t.Errorf("%s: %q by %d probes, want %q by %d", c.name, got, probes, c.want, c.probes)
		}
	}
}

func TestRepeatedFailureGetsNoRetry(t *testing.T) {
	for _, c := range []struct{ name, replies, want string }{
		{"within ten intervals", "ok 503 9*ok 503 ok", "10:critical 11:passing 101:critical 111:passing"},
		{"a later one does", "ok 503 10*ok 503 ok", "10:critical 11:passing 111:critical 112:passing"},
		{"the time counts from the end of an outage", "ok 20*503 ok 503 ok", "10:critical 180:passing 190:critical 200:passing"},
	} {
		got, _ := changesOf(t, catalog.CheckDefinition{Interval: 10 * time.Second}, c.replies, 5*time.Minute)
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestFailuresOfAStartAreNotRepeated(t *testing.T) {
	var h failureHistory
	for _, result := range []catalog.Status{catalog.Critical, catalog.Passing, catalog.Critical} {
		h.note(result, time.Now(), time.Hour)
	}

	if h.repeated {
		t.Error("a failure before the first success makes the next one a repeated one")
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
		{"a hang is slow", takes(0), takes(time.Hour), health.Late},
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
