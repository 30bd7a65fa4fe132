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
		return word, failures[word]
	}
}

func redisCheck(id, role string, interval time.Duration) catalog.CheckDefinition {
	settings := &catalog.DatabaseCheck{Role: role, Address: "10.0.0.1:6379"}
	return catalog.CheckDefinition{ID: id, ServiceID: "db", Redis: settings, Interval: interval}
}

// playDatabase runs a check for a minute, and returns the changes of its state, as in "passing slow".
func playDatabase(t *testing.T, w *testCatalog, def catalog.CheckDefinition, script string) (changes string, r *Runner) {
	o := &recorder{}
	r = newRunner(t, o, w.State, nil)
	r.kinds[catalog.KindRedis] = periodic(databaseTimeout, stateless(databaseProbe("Redis", scriptedDatabase(script))))
	r.Reconcile([]catalog.CheckDefinition{def}, nil)
	advance(time.Minute)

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

func TestARoleThatIsTurnedAway(t *testing.T) {
	type history = []command.Command
	reports := func(node string, rule catalog.TagRule) *command.Register {
		rule.Tag = "role"
		instance := &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{rule}}
		return &command.Register{Node: catalog.Node{Name: node}, SkipNodeUpdate: true, Instance: instance}
	}
	claims := func(node string) history { return history{reports(node, catalog.TagRule{Exclusive: true})} }
	shares := func(node string) history { return history{reports(node, catalog.TagRule{})} }
	promoted := func(node string, exclusive bool) history {
		return history{
			reports(node, catalog.TagRule{Exclusive: exclusive, Failing: true}),
			reports(node, catalog.TagRule{Exclusive: exclusive, Promoted: true}),
		}
	}
	leaves := history{&command.Deregister{Node: "n2"}}
	tag := catalog.TagCheckID("db", "role")

	// The check runs on n1.
	for name, c := range map[string]struct {
		id, role string
		history  []history
		keeps    bool
	}{
		"the only claim":                 {tag, "primary", []history{claims("n1")}, true},
		"a former primary claims it too": {tag, "primary", []history{claims("n1"), claims("n2")}, true},
		"it was promoted itself":         {tag, "primary", []history{promoted("n1", true)}, true},
		"a replica is promoted":          {tag, "primary", []history{claims("n1"), promoted("n2", true)}, false},
		"it is not the holder":           {tag, "primary", []history{claims("n2"), claims("n1")}, false},
		"its row is lost":                {tag, "primary", nil, false},

		"a shared tag, and a promotion":        {tag, "primary", []history{shares("n1"), promoted("n2", false)}, false},
		"a shared tag, and an older promotion": {tag, "primary", []history{promoted("n2", false), shares("n1")}, true},
		"another becomes a replica too":        {tag, "replica", []history{shares("n1"), promoted("n2", false)}, true},

		"health, and a second primary": {"db", "primary", []history{shares("n1"), shares("n2")}, false},
		"health, and no other":         {"db", "primary", []history{shares("n1"), shares("n2"), leaves}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCatalog(t)
			w.apply(t, &command.SetLevel{Level: catalog.Level})
			for _, commands := range c.history {
				w.apply(t, commands...)
			}

			want := "passing critical"
			if c.keeps {
				want = "passing"
			}
			if got, _ := playDatabase(t, w, redisCheck(c.id, c.role, time.Second), c.role+" full"); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
		})
	}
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
	dials    atomic.Int32
}

func (n *countedNetwork) Dial(context.Context, *net.Dialer, string, string) (net.Conn, error) {
	n.dials.Add(1)

	client, server := net.Pipe()
	go func() {
		if n.greeting != "" {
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
