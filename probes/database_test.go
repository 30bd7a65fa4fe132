package probes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/sockets"
	"muster/probes/database"
)

// scriptedDatabase answers each probe with the next of some words, and then repeats the last.
func scriptedDatabase(script string) databaseTrip {
	words := strings.Fields(script)
	failures := map[string]error{
		"full":     &database.Error{Failure: database.TurnedAway, Err: errors.New("too many clients")},
		"starting": &database.Error{Failure: database.Unfit, Err: errors.New("starting up")},
		"dead":     syscall.ECONNREFUSED,
	}

	return func(context.Context, *catalog.CheckDefinition, database.Login) (string, error) {
		word := words[0]
		if len(words) > 1 {
			words = words[1:]
		}
		if word == "unsaved" {
			return "primary", &database.Error{Failure: database.CannotSave, Err: errors.New("MISCONF")}
		}
		return word, failures[word]
	}
}

func redisCheck(id, role string, interval time.Duration) catalog.CheckDefinition {
	settings := &catalog.DatabaseCheck{Role: role, Address: "10.0.0.1:6379"}
	return catalog.CheckDefinition{ID: id, ServiceID: "db", Redis: settings, Interval: interval}
}

// playDatabase runs a check for a minute, and returns the changes of its state, as in "passing slow".
func playDatabase(t *testing.T, w *testCatalog, def catalog.CheckDefinition, script string, meanwhile ...func()) (changes string, r *Runner) {
	o := &recorder{}
	r = newRunner(t, o, w.State, func(cfg *Config) { cfg.StateAge = w.age })
	r.kinds[catalog.KindRedis] = periodic(databaseTimeout, stateless(databaseProbe("Redis", scriptedDatabase(script))))
	r.Reconcile([]catalog.CheckDefinition{def}, nil)

	advance(30 * time.Second)
	for _, event := range meanwhile {
		event()
		advance(2 * time.Second)
	}
	advance(30 * time.Second)

	for _, report := range o.take() {
		now := string(report.status)
		if report.cause == catalog.Slow {
			now = "slow"
		}
		if !strings.HasSuffix(changes, now) {
			changes += " " + now
		}
	}
	return strings.TrimSpace(changes), r
}

func TestAHealthCheckThatIsTurnedAway(t *testing.T) {
	for _, c := range []struct {
		interval     time.Duration
		script, want string
	}{
		{0, "primary full primary", "passing"},
		{0, "primary full", "passing slow"},
		{0, "primary full full full primary", "passing slow passing"},
		{0, "primary full full dead", "passing slow critical"},
		{0, "primary dead dead full", "passing critical"},
		{0, "primary starting", "passing critical"},
		{0, "full", "critical"},
		{5 * time.Second, "primary full", "passing"},
	} {
		synctest.Test(t, func(t *testing.T) {
			got, r := playDatabase(t, newTestCatalog(t), redisCheck("db", "", c.interval), c.script)
			if got != c.want {
				t.Errorf("%s: got %s, want %s", c.script, got, c.want)
			}

			unprobed, turnedAway := r.CountUnprobed()
			saysSo := turnedAway == 1 && r.Unprobed("db").Why == "Redis 10.0.0.1:6379: too many clients"
			if unprobed != 0 || saysSo != strings.HasSuffix(c.script, "full") {
				t.Errorf("%s: %d unprobed, %d turned away: %+v", c.script, unprobed, turnedAway, r.Unprobed("db"))
			}
		})
	}
}

// roleEvent does a word of a story, such as "n2-claims", with the tag "role" of the service db.
func roleEvent(t *testing.T, w *testCatalog, word string, exclusive bool) {
	node, event, _ := strings.Cut(word, "-")
	reports := func(rule catalog.TagRule, status catalog.Status) {
		rule.Tag = "role"
		rule.Exclusive = exclusive
		w.apply(t, &command.Register{
			Node: catalog.Node{Name: node}, SkipNodeUpdate: true,
			Instance: &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{rule}},
			Checks:   []*catalog.Check{{ID: "db", Name: "db", ServiceID: "db", Status: status}},
		})
	}

	maintenance := &command.Register{
		Node: catalog.Node{Name: node}, SkipNodeUpdate: true,
		Checks: []*catalog.Check{{ID: catalog.NodeMaintenance, Name: "Maintenance", Status: catalog.Critical}},
	}

	map[string]func(){
		"claims":   func() { reports(catalog.TagRule{}, catalog.Passing) },
		"denies":   func() { reports(catalog.TagRule{Failing: true}, catalog.Passing) },
		"promoted": func() { reports(catalog.TagRule{Promoted: true}, catalog.Passing) },
		"dead":     func() { reports(catalog.TagRule{Failing: true, Down: true}, catalog.Critical) },
		"fenced":   func() { reports(catalog.TagRule{Failing: true, Down: true}, catalog.Passing) },
		"drained":  func() { w.apply(t, maintenance) },
		"lost":     func() { w.leaderLost.Store(new(time.Now())) },
		"found":    func() { w.leaderLost.Store(nil) },
	}[event]()
}

func TestARoleThatIsTurnedAway(t *testing.T) {
	const keeps, yields = "passing", "passing critical"

	// The check runs on n1. Its database is full from the "|" on.
	for name, c := range map[string]struct{ check, story, want string }{
		"the replica stays one":            {"exclusive primary", "n1-claims n2-denies |", keeps},
		"it dies":                          {"exclusive primary", "n1-claims n2-denies | n2-dead", keeps},
		"it is promoted":                   {"exclusive primary", "n1-claims n2-denies | n2-promoted", yields},
		"it is promoted by a restart":      {"exclusive primary", "n1-claims n2-denies | n2-dead n2-claims", yields},
		"it is promoted before the fence":  {"exclusive primary", "n1-claims n2-denies n2-promoted |", yields},
		"a former primary claims the role": {"exclusive primary", "n1-claims n2-claims |", keeps},
		"a former primary boots":           {"exclusive primary", "n1-claims n2-dead | n2-denies n2-claims", keeps},
		"a fenced former primary opens up": {"exclusive primary", "n1-claims n2-fenced | n2-claims", keeps},
		"n1 was promoted itself":           {"exclusive primary", "n1-denies n1-promoted |", keeps},
		"n1 is not the holder":             {"exclusive primary", "n2-claims n1-claims |", yields},
		"its row is lost":                  {"exclusive primary", "|", yields},
		"an election":                      {"exclusive primary", "n1-claims | leader-lost leader-found", keeps},
		"no servers":                       {"exclusive primary", "n1-claims | leader-lost", yields},

		"a drained former primary boots": {"exclusive primary", "n1-claims n2-dead n2-drained | n2-claims", keeps},
		"a drained replica is promoted":  {"exclusive primary", "n1-claims n2-denies n2-drained | n2-dead n2-claims", yields},

		"a shared tag, and a promotion":        {"shared primary", "n1-claims n2-denies | n2-promoted", yields},
		"a shared tag, and an older promotion": {"shared primary", "n2-denies n2-promoted n1-claims |", keeps},
		"another becomes a replica too":        {"shared replica", "n1-claims n2-denies | n2-promoted leader-lost", keeps},

		"health, and a second primary": {"health primary", "n1-claims n2-dead | n2-claims", yields},
		"health, and a drained one":    {"health primary", "n1-claims n2-dead n2-drained | n2-claims", yields},
		"health, and no other":         {"health primary", "n1-claims n2-dead |", keeps},
	} {
		synctest.Test(t, func(t *testing.T) {
			kind, role, _ := strings.Cut(c.check, " ")
			def := redisCheck(catalog.TagCheckID("db", "role"), role, time.Second)
			if kind == "health" {
				def.ID = "db"
			}

			w := newTestCatalog(t)
			w.apply(t, &command.SetLevel{Level: catalog.Level})
			before, after, _ := strings.Cut(c.story, "|")
			for word := range strings.FieldsSeq(before) {
				roleEvent(t, w, word, kind == "exclusive")
			}
			var meanwhile []func()
			for word := range strings.FieldsSeq(after) {
				meanwhile = append(meanwhile, func() { roleEvent(t, w, word, kind == "exclusive") })
			}

			if got, _ := playDatabase(t, w, def, role+" full", meanwhile...); got != c.want {
				t.Errorf("%s: got %s, want %s", name, got, c.want)
			}
		})
	}
}

func TestARoleWithAWarningIsKeptToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCatalog(t)
		w.apply(t, &command.SetLevel{Level: catalog.Level})
		roleEvent(t, w, "n1-claims", false)

		if got, _ := playDatabase(t, w, redisCheck("db", "primary", time.Second), "unsaved full"); got != "warning" {
			t.Errorf("got %s, want warning", got)
		}
	})
}

func TestAStatusThatNoLoginHasEarnedIsNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		def := redisCheck("db", "", 0)
		def.Status = catalog.Passing // as after an edit of the address

		if got, _ := playDatabase(t, newTestCatalog(t), def, "full"); got != "critical" {
			t.Errorf("got %s, want critical", got)
		}
	})
}

func TestOnlyTheOtherRoleDeniesARole(t *testing.T) {
	def := redisCheck(catalog.TagCheckID("db", "primary"), "primary", time.Second)

	for says, want := range map[string]catalog.Status{
		"primary": catalog.Passing, "replica": catalog.Critical, "starting": "", "dead": "", "full": "",
	} {
		if got := databaseProbe("Redis", scriptedDatabase(says))(t.Context(), &def).reply(); got != want {
			t.Errorf("%s: the reply is %q, want %q", says, got, want)
		}
	}
}

func TestPasswordFiles(t *testing.T) {
	for content, want := range map[string]string{
		"secret":                  "secret <nil>",
		"\uFEFFsecret\r\n\n":      "secret <nil>",
		" two words \n":           " two words  <nil>",
		"\n":                      "is empty",
		"[client]\npassword=x":    "as one line of UTF-8",
		"\xff\xfes\x00":           "as one line of UTF-8",
		strings.Repeat("x", 5000): "must hold only the password",
	} {
		file := filepath.Join(t.TempDir(), "password")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}

		password, err := ReadPassword(file)
		if got := fmt.Sprintf("%s %v", password, err); got != want && (err == nil || !strings.HasSuffix(got, want)) {
			t.Errorf("%.20q: got %q, want %q", content, got, want)
		}
	}
}

// countedNetwork has one server, and counts its connections.
type countedNetwork struct {
	sockets.Network
	greeting string
	hangs    atomic.Bool // new connections get no greeting
	dials    atomic.Int32
}

func (n *countedNetwork) Dial(context.Context, *net.Dialer, string, string) (net.Conn, error) {
	n.dials.Add(1)

	client, server := net.Pipe()
	go func() {
		if n.greeting != "" && !n.hangs.Load() {
			io.WriteString(server, n.greeting)
		}
		io.Copy(io.Discard, server)
	}()
	return client, nil
}

const week = 7 * 24 * time.Hour

// startMySQLChecks uses a long interval, which keeps a virtual week cheap.
func startMySQLChecks(t *testing.T, n *countedNetwork, count int, caFile string) *Runner {
	r := newRunner(t, &recorder{}, nil, func(cfg *Config) { cfg.Network = n })

	var defs []catalog.CheckDefinition
	for id := range count {
		defs = append(defs, catalog.CheckDefinition{
			ID: fmt.Sprint(id), MySQL: &catalog.DatabaseCheck{User: "muster", Address: "10.0.0.1:3306"},
			TLSCAFile: caFile, Interval: 10 * time.Minute, Timeout: 100 * time.Millisecond,
		})
	}
	r.Reconcile(defs, nil)
	return r
}

func TestAHangOfMySQLCostsFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &countedNetwork{}
		startMySQLChecks(t, n, 1, "")
		advance(week)

		if got := n.dials.Load(); got < 5 || got > 13 {
			t.Errorf("a week has %d connections, want about a dozen", got)
		}
	})
}

func TestBrokenHandshakesOfMySQLPause(t *testing.T) {
	caFile := filepath.Join(t.TempDir(), "ca.pem")

	synctest.Test(t, func(t *testing.T) {
		n := &countedNetwork{greeting: "\x01\x00\x00\x00\x09"} // an old protocol
		r := startMySQLChecks(t, n, 8, caFile)
		advance(week)
		if got := n.dials.Load(); got < 10 || got > 45 {
			t.Errorf("eight checks have %d handshakes in a week, want as few as one check", got)
		}

		for _, c := range []struct {
			name   string
			do     func()
			within time.Duration
		}{
			{"a reload", r.EndPauses, time.Second},
			{"a restart", func() { r.Recheck("0") }, time.Second},
			{"a new CA", func() { os.WriteFile(caFile, []byte("new"), 0o600) }, 10 * time.Minute},
		} {
			n.dials.Store(0)
			c.do()
			advance(c.within)
			if n.dials.Swap(0) == 0 {
				t.Errorf("%s does not end the pause", c.name)
			}

			advance(24 * time.Hour)
			if got := n.dials.Load(); got > 0 {
				t.Errorf("after %s, the pauses start small again: %d handshakes", c.name, got)
			}
		}
	})
}

// A denial would make the primary's next login look like a promotion.
func TestARoleThatYieldsIsNotDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var denials, failures atomic.Int32
		r := newRunner(t, &recorder{}, newTestCatalog(t).State, func(cfg *Config) {
			cfg.Report = func(_ string, res health.Result) error {
				if res.Reply == catalog.Critical {
					denials.Add(1)
				}
				if res.Status == catalog.Critical {
					failures.Add(1)
				}
				return nil
			}
		})

		// The catalog lacks the instance, so the role yields at the first refusal.
		r.kinds[catalog.KindRedis] = periodic(databaseTimeout, stateless(databaseProbe("Redis", scriptedDatabase("primary full"))))
		r.Reconcile([]catalog.CheckDefinition{redisCheck(catalog.TagCheckID("db", "primary"), "primary", time.Second)}, nil)
		advance(10 * time.Second)

		if failures.Load() == 0 || denials.Load() > 0 {
			t.Errorf("%d failures, of which %d are denials", failures.Load(), denials.Load())
		}
	})
}
