package agent

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/catalog/pkg/checkedjson"
	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
)

const (
	singlePrimaryFile = `{"service": {"name": "db", "address": "192.0.2.1",
		"tag_rules": [{"tag": "primary", "exclusive": true, "single_primary": true, "check": {"ttl": "1h"}}]}}`
	exclusiveTagFile = `{"service": {"name": "db", "address": "192.0.2.1",
		"tag_rules": [{"tag": "primary", "exclusive": true, "check": {"ttl": "1h"}}]}}`
)

func runInVirtualTime(t *testing.T, name string, test func(t *virtualT)) {
	t.Run(name, func(t *testing.T) { inVirtualTime(t, test) })
}

// startDatabaseCluster starts three servers, the client c1, and the client db1, whose instance has the tag primary.
func startDatabaseCluster(t *virtualT, file string) *testCluster {
	c := startCluster(t, 3, 1)
	c.leader().awaitLatestLevel()

	db := c.start(setup{name: "db1", client: true, dataDir: t.TempDir(), files: map[string]string{"db.json": file}})
	db.mustPut("/v1/agent/check/pass/_service_tag:db:primary", "")
	c.everywhere("the primary has its name", "primary.db.service.consul", "192.0.2.1")
	c.awaitEqualCatalogs()
	return c
}

func (a *testAgent) stop() {
	a.t.Helper()
	if err := a.Close(); err != nil {
		a.t.Fatal(err)
	}
}

// bootHost makes the next start of a stopped agent the first one after a boot.
func bootHost(a *testAgent) error {
	return checkedjson.Write(bootRecordPath(a.dataDir), bootRecord{Epoch: "an earlier boot"})
}

// firstAnswer starts a stopped agent again. It returns the reply to a query that was sent before Start.
func firstAnswer(t *virtualT, stopped *testAgent) (started *testAgent, answer string, took time.Duration) {
	again := stopped.setup
	again.after = stopped
	a, err := again.make(t)
	if err != nil {
		t.Fatal(err)
	}

	began := time.Now()
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		answer = a.lookup("primary.db.service.consul")
		took = time.Since(began)
	}()

	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	<-answered
	return a, answer, took
}

func TestABootingHostDoesNotNameTheFormerPrimary(t *testing.T) {
	for name, row := range map[string]struct {
		boots  string
		beside []string // hosts that keep running, but share its uplink
		lost   []string // those of them that reach only the booting host, even when the uplink is back
		behind bool     // they were cut off before it stopped, so they cannot even confirm its saved catalog
	}{
		"a client":                       {boots: "c1"},
		"a server":                       {boots: "s1"},
		"a client beside a stale server": {boots: "c1", beside: []string{"s1"}},
		"a client beside a server that stays stale": {boots: "c1", beside: []string{"s1"}, lost: []string{"s1"}},
		"a client ahead of a stale server":          {boots: "c1", beside: []string{"s1"}, lost: []string{"s1"}, behind: true},
	} {
		runInVirtualTime(t, name, func(t *virtualT) {
			c := startDatabaseCluster(t, singlePrimaryFile)
			host := c.by[row.boots]
			if row.behind {
				t.split(row.beside...)
				c.by["db1"].mustPut("/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.2"}`)
				host.resolves("the host is ahead of those beside it", "web.service.consul", "192.0.2.2")
			}
			host.stop()
			if err := bootHost(host); err != nil {
				t.Fatal(err)
			}
			t.split(append(row.beside, row.boots)...)

			c.by["db1"].mustPut("/v1/agent/check/fail/_service_tag:db:primary", "")
			c.by["s2"].resolves("the primary has lost its name", "primary.db.service.consul", "")
			time.Sleep(10 * time.Second)

			time.AfterFunc(2*time.Second, func() { t.splitExceptFor(row.boots, row.lost...) }) // the uplink comes up last
			if _, answer, took := firstAnswer(t, host); answer != "" || took >= maxBootWait {
				t.Errorf("the first answer is %q, after %v", answer, took)
			}
		})
	}
}

func TestWhoWaitsWithoutServers(t *testing.T) {
	restart := func(*testAgent) error { return nil }
	upgrade := func(a *testAgent) error { return os.Remove(bootRecordPath(a.dataDir)) }
	damage := func(a *testAgent) error { return os.WriteFile(bootRecordPath(a.dataDir), []byte("\x00\x00"), 0o600) }

	for _, row := range []struct {
		name, file string
		event      func(*testAgent) error
		waits      bool
	}{
		{"a boot", singlePrimaryFile, bootHost, true},
		{"a damaged record", singlePrimaryFile, damage, true},
		{"a restart", singlePrimaryFile, restart, false},
		{"an upgrade from a release without the record", singlePrimaryFile, upgrade, false},
		{"a boot without single_primary", exclusiveTagFile, bootHost, false},
	} {
		runInVirtualTime(t, row.name, func(t *virtualT) {
			a := startDatabaseCluster(t, row.file).by["c1"]
			a.stop()
			if err := row.event(a); err != nil {
				t.Fatal(err)
			}
			t.split("c1")

			// The second start is a mere restart in any case.
			for _, waits := range []bool{row.waits, false} {
				earliest, latest := time.Duration(0), time.Second
				if waits {
					earliest, latest = maxBootWait, maxBootWait+100*time.Millisecond
				}

				started, answer, took := firstAnswer(t, a)
				if answer != "192.0.2.1" || took < earliest || took > latest {
					t.Errorf("got %q after %v, want the saved answer after %v to %v", answer, took, earliest, latest)
				}
				a = started
				a.stop()
			}
		})
	}
}

// startWithoutAddress starts a stopped agent again, on a host that lacks its address.
func startWithoutAddress(t *virtualT, stopped *testAgent) *testAgent {
	again := stopped.setup
	again.after = stopped
	again.tweak = func(cfg *config.Config) { cfg.NoAddress = "the host has no address" }

	a := again.start(t)
	a.tweak = nil // for the agent that replaces it
	return a
}

func TestABootWithoutAnAddress(t *testing.T) {
	boot := func(t *virtualT) *testAgent {
		a := startDatabaseCluster(t, singlePrimaryFile).by["c1"]
		a.stop()
		if err := bootHost(a); err != nil {
			t.Fatal(err)
		}
		t.split("c1")
		return startWithoutAddress(t, a)
	}
	wantAnswerAfter := func(t *virtualT, a *testAgent, want time.Duration) {
		t.Helper()
		began := time.Now()
		answer := a.lookup("primary.db.service.consul")
		if took := time.Since(began); answer != "192.0.2.1" || (took-want).Abs() > 200*time.Millisecond {
			t.Errorf("got %q after %v, want the saved answer after %v", answer, took, want)
		}
	}

	runInVirtualTime(t, "DNS waits, but not again after a restart", func(t *virtualT) {
		a := boot(t)
		wantAnswerAfter(t, a, maxBootWait)

		a.stop()
		wantAnswerAfter(t, startWithoutAddress(t, a), 0)
	})

	for name, row := range map[string]struct{ addressAfter, wait time.Duration }{
		"an early address continues the wait": {addressAfter: 3 * time.Second, wait: time.Second},
		"a late address begins a new wait":    {addressAfter: time.Minute, wait: maxBootWait},
	} {
		runInVirtualTime(t, name, func(t *virtualT) {
			a := boot(t)
			time.Sleep(row.addressAfter)
			a.stop()

			if _, _, took := firstAnswer(t, a); (took - row.wait).Abs() > 200*time.Millisecond {
				t.Errorf("the agent with the address answers after %v, want %v", took, row.wait)
			}
		})
	}
}

// On a read-only disk, the record of an earlier boot stays for ever.
func TestInheritedSocketsProveARestart(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		a := startDatabaseCluster(t, singlePrimaryFile).by["c1"]
		a.stop()
		if err := bootHost(a); err != nil {
			t.Fatal(err)
		}
		t.split("c1")

		again := a.setup
		again.after = a
		restarted, err := again.make(t)
		if err != nil {
			t.Fatal(err)
		}
		restarted.opts.PreviousSockets = []*os.File{nil} // after New, because the virtual network has no files

		began := time.Now()
		if err := restarted.Start(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the restart takes %v", took)
		}
	})
}

// announcingHost announces one change of its addresses.
type announcingHost struct{ hostaddr.Host }

func (announcingHost) Watch(_ context.Context, changed func()) error {
	changed()
	return nil
}

func TestOnlyTheLastAddressMovesABootingAgentAtOnce(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*config.Config)
		moves  bool
	}{
		"the last address": {change: func(*config.Config) {}, moves: true},
		"another address":  {change: func(cfg *config.Config) { cfg.AdvertiseAddr = cfg.AdvertiseAddr.Next() }},
		"no address":       {change: func(cfg *config.Config) { cfg.NoAddress = "the host has no address" }},
	} {
		runInVirtualTime(t, name, func(t *virtualT) {
			change := func(cfg *config.Config) { cfg.NoAddress = "the host has no address" }
			a, err := setup{client: true, dataDir: t.TempDir(), tweak: func(cfg *config.Config) { change(cfg) }}.make(t)
			if err != nil {
				t.Fatal(err)
			}
			a.opts.Host = announcingHost{}
			a.buildAddressWatch(a.config())

			change = row.change
			a.moveWhenAddressReturns(t.Context())
			if moves := len(a.Moves()) > 0; moves != row.moves {
				t.Errorf("the agent moves: %v, want %v", moves, row.moves)
			}
		})
	}
}

func TestTheBootRecordOfTheFirstReleaseWithOneOpens(t *testing.T) {
	const writtenBy090 = "crc32c df345e3d\n" + `{"Epoch":"556330253fa3f8ef"}`
	path := filepath.Join(t.TempDir(), "boot")
	if err := os.WriteFile(path, []byte(writtenBy090), 0o600); err != nil {
		t.Fatal(err)
	}

	var got bootRecord
	if err := checkedjson.Read(path, &got); err != nil || got != (bootRecord{Epoch: "556330253fa3f8ef"}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
