package timeline

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/health"
	"muster/catalog/state"
)

const (
	tokenID  = "11111111-1111-4111-8111-111111111111"
	secretID = "5ec5ec5e-1111-4111-8111-111111111111"
)

func TestEvents(t *testing.T) {
	braking := func(on, id string) command.Command {
		r := register(on, id)
		r.Instance.Guard = &catalog.Guard{BrakePercent: 50}
		return r
	}
	always := register("n1", "web-1")
	always.Instance.Guard = &catalog.Guard{WhenAllCritical: catalog.AnswerAll}
	onlyPassing := func(on bool) command.Command {
		return &command.SetZone{Settings: catalog.ZoneSettings{OnlyPassing: on}}
	}
	limited := func(limit int) command.Command {
		r := register("n1", "web-1")
		r.Instance.DNS = &catalog.InstanceDNS{AddressLimit: limit}
		return r
	}
	moved := register("n1", "web-1")
	moved.Instance.Name = "api"
	claiming := func(on, id string, failing bool) command.Command {
		r := register(on, id)
		r.Instance.TagRules = []catalog.TagRule{{Tag: "primary", Exclusive: true, Failing: failing, Promoted: !failing}}
		return r
	}
	singlePrimary := func(on, id string) command.Command {
		r := register(on, id)
		r.Instance.TagRules = []catalog.TagRule{{Tag: "primary", Exclusive: true, SinglePrimary: true}}
		return r
	}
	record := dynamic.Record{ID: dynamic.ID{Owner: dynamic.MakeName([]string{"a"}, false), Type: 16, Data: []byte("\x02hi")}, TTL: 5, Key: "acme", Written: time.Unix(9, 0)}
	session := catalog.Session{ID: secretID, Node: "n1", Behavior: "delete"}
	for _, tt := range []struct {
		name     string
		by       *command.Author
		commands []command.Command
		want     string
	}{
		{"an outage", agent, []command.Command{
			status("n1", "web-1", catalog.Critical, "refused\nsecond line"), status("n1", "web-1", catalog.Critical, "other output"),
			maintain("n2", "web-2", "kernel"), status("n1", "web-1", catalog.Warning, "slow"), status("n1", "web-1", catalog.Passing, ""),
			&command.Deregister{Node: "n2", CheckID: catalog.ServiceMaintenancePrefix + "web-2"},
		}, `
			instance web n1 web-1: left DNS | check "web-1" critical: refused
			instance web n2 web-2: left DNS | maintenance "kernel" | by n1
			service web: no healthy instance for 1s
			instance web n1 web-1: entered DNS | check "web-1" warning: slow
			instance web n1 web-1: changed | check "web-1" passing
			instance web n2 web-2: entered DNS | maintenance ended | by n1`},
		{"an exclusive tag", nil, []command.Command{
			claiming("n1", "web-1", false), claiming("n2", "web-2", false), claiming("n2", "web-2", true), claiming("n2", "web-2", false), claiming("n1", "web-1", true),
		}, `
			instance web n1 web-1: changed | now 10.0.0.1:80, tags primary
			instance web n2 web-2: changed | new settings; claims the exclusive tag "primary", and does not have it
			instance web n2 web-2: changed | no longer claims the tag "primary"
			instance web n2 web-2: changed | claims the exclusive tag "primary", and does not have it
			instance web n1 web-1: changed | now 10.0.0.1:80; lost the tag "primary"
			instance web n2 web-2: changed | now 10.0.0.2:80, tags primary`},
		{"force-primary", deploy, []command.Command{
			&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
			singlePrimary("n1", "web-1"), singlePrimary("n2", "web-2"), &command.Deregister{Node: "n1", ServiceID: "web-1"},
			&command.ForcePrimary{Node: "n2", ID: "web-2", Tag: "primary", ServiceIndex: 7},
		}, `
			instance web n1 web-1: changed | now 10.0.0.1:80, tags primary | by d1
			instance web n2 web-2: changed | new settings; claims the exclusive tag "primary", and does not have it | by d1
			instance web n1 web-1: deregistered | by d1
			instance web n2 web-2: changed | now 10.0.0.2:80, tags primary; got the tag "primary" by force-primary | by d1`},
		{"a hold", agent, []command.Command{
			&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
			&command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Node: "n1"}, Reason: "disks"}}, register("n1", "web-3"),
			&command.LiftHold{Selection: catalog.Selection{Node: "n1"}},
		}, `
			hold n1 node=n1: created | disks | by n1
			instance web n1 web-1: left DNS | maintenance "disks (hold on node=n1)" | by n1
			instance web n1 web-3: registered | 10.0.0.1:80; maintenance "disks (hold on node=n1)" | by n1
			hold n1 node=n1: lifted | disks | by n1
			instance web n1 web-1: entered DNS | maintenance ended | by n1
			instance web n1 web-3: entered DNS | maintenance ended | by n1`},
		{"a check that never passes", agent, []command.Command{
			status("n1", "web-1", catalog.Critical, ""), status("n1", "web-1", catalog.Critical, "refused"), status("n1", "web-1", catalog.Critical, "again"),
		}, `
			instance web n1 web-1: left DNS | check "web-1" critical
			instance web n1 web-1: changed | check "web-1" critical: refused`},
		{"a node fails and goes", nil, []command.Command{
			addCheck("n1", catalog.Check{ID: catalog.SerfHealth, Status: catalog.Critical, Output: "not live"}), &command.Deregister{Node: "n1"},
		}, `
			node n1: failed | node check "serfHealth" critical: not live
			instance web n1 web-1: left DNS | node check "serfHealth" critical: not live
			node n1: deregistered
			instance web n1 web-1: deregistered | with its node`},
		{"edits", deploy, []command.Command{
			register("n1", "web-1"), register("n1", "web-1", "v2"), &command.Deregister{Node: "n1", CheckID: "web-1"}, moved,
			&command.Register{Node: catalog.Node{Name: "n2", Address: "10.9.9.9"}}, &command.Deregister{Node: "n2", ServiceID: "web-2"},
		}, `
			instance web n1 web-1: changed | now 10.0.0.1:80, tags v2 | by d1
			instance web n1 web-1: changed | check "web-1" removed | by d1
			instance web n1 web-1: deregistered | by d1
			instance api n1 web-1: registered | 10.0.0.1:80 | by d1
			node n2: changed | now 10.9.9.9 | by d1
			instance web n2 web-2: changed | now 10.9.9.9:80 | by d1
			instance web n2 web-2: deregistered | by d1
			service web: no healthy instance | none is registered`},
		{"an address limit", deploy, []command.Command{limited(0), limited(1), limited(1)}, `
			instance web n1 web-1: changed | new settings | by d1
			instance web n1 web-1: changed | new settings | by d1`},
		{"a brake", agent, []command.Command{
			braking("n1", "web-1"), braking("n2", "web-2"), status("n1", "web-1", catalog.Critical, ""), status("n2", "web-2", catalog.Critical, ""),
			braking("n3", "web-3"), status("n3", "web-3", catalog.Critical, ""), maintain("n3", "web-3", "x"), &command.Deregister{Node: "n3", CheckID: catalog.ServiceMaintenancePrefix + "web-3"},
			&command.LiftBrake{Service: "web"},
		}, `
			instance web n1 web-1: changed | new settings | by n1
			instance web n2 web-2: changed | new settings | by n1
			instance web n1 web-1: left DNS | check "web-1" critical
			instance web n2 web-2: failed | check "web-2" critical; the brake keeps it in DNS
			service web: no healthy instance for 1s
			brake web: engaged | 2 of 2 instances failed, and stay in DNS
			instance web n1 web-1: entered DNS | the brake is engaged; check "web-1" critical
			node n3: registered | 10.0.0.3 | by n1
			instance web n3 web-3: registered | 10.0.0.3:80 | by n1
			instance web n3 web-3: failed | check "web-3" critical; the brake keeps it in DNS
			service web: no healthy instance
			instance web n3 web-3: left DNS | maintenance "x" | by n1
			instance web n3 web-3: changed | maintenance ended; check "web-3" critical | by n1
			brake web: lifted | by n1
			instance web n1 web-1: left DNS | the brake is lifted; check "web-1" critical
			instance web n2 web-2: left DNS | the brake is lifted; check "web-2" critical`},
		{"when_all_critical", nil, []command.Command{
			always, status("n1", "web-1", catalog.Critical, ""), status("n2", "web-2", catalog.Critical, ""), status("n2", "web-2", catalog.Passing, ""),
		}, `
			instance web n1 web-1: changed | new settings
			instance web n1 web-1: left DNS | check "web-1" critical
			instance web n2 web-2: left DNS | check "web-2" critical
			service web: no healthy instance for 1s | when_all_critical keeps critical instances in DNS
			instance web n1 web-1: entered DNS | all are critical, and it is to be answered then; check "web-1" critical
			instance web n2 web-2: entered DNS | check "web-2" passing
			instance web n1 web-1: left DNS | another instance is healthy; check "web-1" critical`},
		{"only_passing", nil, []command.Command{
			status("n1", "web-1", catalog.Warning, ""), onlyPassing(true), status("n2", "web-2", catalog.Warning, ""), status("n2", "web-2", catalog.Critical, ""), onlyPassing(false),
		}, `
			instance web n1 web-1: changed | check "web-1" warning
			setting dns_config.only_passing: changed | true
			instance web n1 web-1: left DNS | only_passing is now true; check "web-1" warning
			instance web n2 web-2: left DNS | check "web-2" warning; only_passing is set
			service web: no healthy instance for 2s | only_passing leaves out those in warning
			instance web n2 web-2: failed | check "web-2" critical
			setting dns_config.only_passing: changed | false
			instance web n1 web-1: entered DNS | only_passing is now false; check "web-1" warning`},
		{"an agent without a server", nil, []command.Command{
			addCheck("n1", *health.NodeCheck("n1", health.LostLock)), addCheck("n1", *health.NodeCheck("n1", health.Alive)),
		}, `
			node n1: changed | its agent cannot reach a server, and has lost a lock
			instance web n1 web-1: changed | its agent cannot reach a server, and has lost a lock
			node n1: changed | its agent is no longer cut off from the servers
			instance web n1 web-1: changed | its agent is no longer cut off from the servers`},
		{"keys", deploy, []command.Command{
			set("app/a", "5ec5"), set("app/a", "5ec5"), set("app/a", "2"), set("app/a", "3"), set("app/b\tc", "1"), &command.DeleteKey{Key: []byte("app/"), Tree: true},
			&command.DeleteKey{Key: []byte("none")},
			&command.Txn{Ops: []command.TxnOp{{KV: &command.TxnKV{Verb: "set", Key: []byte("undone")}}, {KV: &command.TxnKV{Verb: "get", Key: []byte("none")}}}},
		}, `
			key app/a: created | by d1
			key app/a: changed x2 | by d1
			key app/b c: created | by d1
			key app/*: deleted x2 | recursively | by d1`},
		{"a lock", deploy, []command.Command{
			&command.CreateSession{Session: session}, &command.SetKey{Key: []byte("l"), Acquire: secretID}, &command.DestroySession{ID: secretID},
		}, `
			key l: locked | by d1
			key l: deleted | its session ended | by d1`},
		{"tokens", &command.Author{Accessor: tokenID}, []command.Command{
			&command.ChangeACL{Change: acl.Change{SetToken: &acl.Token{AccessorID: tokenID, SecretID: secretID, Description: "deploy", Grants: acl.Grants{Policies: []acl.Link{{ID: acl.GlobalManagementID}}}}}},
			&command.ChangeACL{Change: acl.Change{Update: true, SetToken: &acl.Token{AccessorID: tokenID, SecretID: secretID, Description: "ci"}}},
			&command.ChangeACL{Change: acl.Change{DeleteToken: tokenID}},
		}, `
			token ` + tokenID + `: created | policy global-management, described as "deploy" | by deploy
			token ` + tokenID + `: changed | described as "ci" | by deploy
			token ` + tokenID + `: deleted | described as "ci" | by deploy`},
		{"logins", &command.Author{Accessor: tokenID}, []command.Command{
			&command.ChangeACL{Change: acl.Change{SetToken: &acl.Token{AccessorID: tokenID, SecretID: secretID, Description: "claimed", AuthMethod: "jobs", Workload: "web"}}},
			&command.ChangeLogins{SetMethod: &acl.StoredMethod{Method: acl.AuthMethod{Name: "jobs", Config: &acl.JWTConfig{}}}},
			&command.ChangeLogins{SetKeys: &command.IssuerKeys{Method: "jobs", Keys: "new"}, MethodIndex: 5},
			&command.ChangeLogins{SetRule: &acl.BindingRule{ID: "r1", AuthMethod: "jobs", BindType: acl.BindService, BindName: "web"}},
			&command.ChangeLogins{DeleteMethod: "jobs"},
		}, `
			token ` + tokenID + `: created | for web (login with jobs) | by web (login with jobs)
			auth-method jobs: created | by web (login with jobs)
			auth-method jobs: changed | the issuer's keys have changed | by web (login with jobs)
			binding-rule r1: created | jobs binds the service web | by web (login with jobs)
			token ` + tokenID + `: deleted | for web (login with jobs) | by web (login with jobs)
			auth-method jobs: deleted | by web (login with jobs)
			binding-rule r1: deleted | jobs binds the service web | by web (login with jobs)`},
		{"records and settings", deploy, []command.Command{
			&command.SetTSIGKey{Key: dynamic.Key{Name: "acme", Algorithm: "hmac-sha256", Secret: []byte("5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5e"), Transfer: true}},
			&command.ChangeRecords{Put: []dynamic.Record{record}, Key: "acme", Checked: true}, &command.ChangeRecords{Put: []dynamic.Record{record}, Key: "acme", Checked: true},
			&command.SetDatacenters{Known: []catalog.Datacenter{{Name: "dc2"}}}, &command.SetFailover{Datacenter: "dc2", Stopped: true, Reason: "move"},
			&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: secretID, Name: "near", Service: catalog.ServiceQuery{Service: "web"}}},
		}, `
			setting DNS key acme: created | by d1
			record a: created | TXT hi | by acme
			setting datacenters: changed | others: dc2 | by d1
			setting datacenters: changed | others: dc2; no failover to dc2: "move" | by d1
			query near: created | for the service web | by d1`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t, t.TempDir())
				s.commit(nil, &command.SetLevel{Level: catalog.Level}, register("n1", "web-1"), register("n2", "web-2"))
				since := time.Now().Add(time.Second)
				for _, c := range tt.commands {
					s.commit(tt.by, c)
				}
				s.expect(Query{Since: since}, nil, tt.want)
				stored, err := os.ReadFile(filepath.Join(s.dir, fileName))
				if all := string(stored) + s.lines.String(); err != nil || strings.Contains(all, "5ec5e") || strings.Contains(all, `5ec5"`) || strings.Contains(all, "NWVj") {
					t.Errorf("a secret is stored or logged: %v\n%s", err, all)
				}
			})
		})
	}
}

// The event of a key names the check that ended its session, to readers who may see that check.
func TestEndOfASession(t *testing.T) {
	const key = `key "l" { policy = "read" } `
	const all = key + `node "n1" { policy = "read" } service "web" { policy = "read" }`
	failure := status("n1", "web-1", catalog.Critical, "refused")
	for _, c := range []struct {
		end         command.Command
		rules, want string
	}{
		{failure, all, `: check "web-1" on n1 is critical`},
		{&command.Deregister{Node: "n1", ServiceID: "web-1"}, all, `: check "web-1" on n1 was deregistered`},
		{&command.Batch{Commands: []command.Command{addCheck("n1", *health.NodeCheck("n1", health.Dead)), &command.DestroySession{ID: secretID}}}, all, `: check "serfHealth" on n1 is critical`},
		{&command.DestroySession{ID: secretID}, all, ""},
		{failure, key + `node "n1" { policy = "read" }`, ""},
		{failure, key + `service "web" { policy = "read" }`, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, "")
			session := catalog.Session{ID: secretID, Node: "n1", Behavior: "release", NodeChecks: []string{catalog.SerfHealth}, ServiceChecks: []string{"web-1"}}
			s.commit(nil, &command.SetLevel{Level: catalog.Level}, register("n1", "web-1"), addCheck("n1", *health.NodeCheck("n1", health.Alive)),
				&command.CreateSession{Session: session}, &command.SetKey{Key: []byte("l"), Acquire: secretID}, c.end)
			events := s.events(Query{Key: new("l")}, readerWith(t, c.rules))
			if e := events[len(events)-1]; e.Detail != "its session ended"+c.want || (e.EndedBy == nil) != (c.want == "") {
				t.Errorf("%T with %s: %+v", c.end, c.rules, e)
			}
		})
	}
}

func TestChangesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		s.commit(nil, register("n1", "web-1"), set("a/1", "x"))
		s.commit(agent, status("n1", "web-1", catalog.Warning, ""))
		s.commit(deploy, maintain("n1", "web-1", "kernel"), &command.DeleteKey{Tree: true})
		s.Sync()
		want := unindent(`
			msg=change kind=instance action="left DNS" service=web node=n1 name=web-1 detail="maintenance \"kernel\"" accessor=d1 address=10.0.0.8 agent=n1 index=4
			msg=change kind=key action=deleted prefix="" detail=recursively accessor=d1 address=10.0.0.8 agent=n1 count=1 index=5`)
		if got := strings.TrimSpace(s.lines.String()); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	})
}

func TestBulkWritesShareAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		for i := range 1000 {
			s.commit(deploy, set(fmt.Sprintf("import/%03d", i), ""))
		}
		s.commit(agent, set("other", ""))
		events := s.events(Query{}, nil)
		want := "key import/099: created | by d1\nkey import/*: created x900 | too many writes to list | by d1\nkey other: created | by n1"
		if got := describe(events[99:]); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	})
}

func TestQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := newServer(t, ""), time.Now()
		s.commit(deploy, &command.SetLevel{Level: catalog.Level}, register("n1", "web-1"), register("n2", "db-1"), set("app/web/a", ""), set("app/db/a", ""))
		s.commit(agent, status("n1", "web-1", catalog.Critical, ""))
		s.commit(deploy, &command.DeleteKey{Key: []byte("app/"), Tree: true}, &command.SetAutopilot{Config: catalog.DefaultAutopilot()})
		s.commit(deploy, &command.ChangeACL{Change: acl.Change{SetToken: &acl.Token{AccessorID: tokenID, SecretID: secretID}}})
		s.Follow("n2", 1)
		s.commit(agent, status("n1", "web-1", catalog.Passing, ""))
		at := func(second time.Duration) time.Time { return start.Add(second * time.Second) }
		for _, tt := range []struct {
			query       Query
			rules, want string
		}{
			{Query{Service: "WEB", Since: at(3), Until: at(4)}, "", "service web: no healthy instance for 3s"},
			{Query{Node: "N2"}, "", "node n2: registered | 10.0.0.2 | by d1\ninstance db n2 db-1: registered | 10.0.0.2:80 | by d1\nleader n2: elected"},
			{Query{Key: new("app/")}, "", "key app/web/a: created | by d1\nkey app/db/a: created | by d1\nkey app/*: deleted x2 | recursively | by d1"},
			{Query{Key: new("app/web/")}, `key_prefix "app/web/" { policy = "write" }`, "key app/web/a: created | by d1\nkey app/*: deleted | recursively | by d1"},
			{Query{}, `key_prefix "app/web/" { policy = "read" }`, "key app/web/a: created\nkey app/*: deleted | recursively"},
			{Query{Key: new("app/db/")}, `key_prefix "api/" { policy = "write" } key_prefix "app/x" { policy = "deny" }`, ""},
			{Query{}, `key_prefix "app/" { policy = "read" } key_prefix "app/db/" { policy = "deny" }`, "key app/web/a: created\nkey app/*: deleted | recursively"},
			{Query{}, `service "db" { policy = "read" }`, ""},
			{Query{}, `service "db" { policy = "write" } node "n2" { policy = "read" }`, "node n2: registered | 10.0.0.2\ninstance db n2 db-1: registered | 10.0.0.2:80 | by d1\nleader n2: elected"},
			{Query{}, `acl = "read"`, "token " + tokenID + ": created | by d1"},
			{Query{Since: at(4)}, `operator = "write"`, ""},
		} {
			reader := &Reader{}
			if tt.rules != "" {
				reader = readerWith(t, tt.rules)
			}
			s.expect(tt.query, reader, tt.want)
			if tt.rules != "" && tt.query.Key == nil && !reader.Filtered {
				t.Errorf("%s: the reader is not told that events are withheld", tt.rules)
			}
		}
	})
}

func TestLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		s.commit(nil, register("n1", "web-1"))
		var doubted, sure []time.Time
		follow := func(node string, term uint64, after time.Duration) {
			if s.at.Leader != "" {
				s.Confirm(time.Now())
			}
			time.Sleep(after)
			s.Follow(node, term)
		}
		follow("n1", 1, time.Second)
		follow("n1", 1, time.Minute) // a restart without an election
		follow("", 1, time.Second)
		sure = append(sure, time.Now().Add(-time.Minute), time.Now())
		follow("n2", 2, time.Second) // a usual election
		follow("", 2, time.Second)
		doubted = append(doubted, time.Now())
		follow("n2", 3, time.Minute)
		s.Sync()
		s.open()
		s.state.ApplyAll(s.log)
		doubted = append(doubted, time.Now().Add(time.Second))
		follow("n2", 4, time.Minute) // all servers were stopped
		sure = append(sure, time.Now().Add(time.Second), time.Now().Add(2*time.Minute))
		for term := range uint64(2) { // the log shows a short election while this server was away
			time.Sleep(time.Minute*time.Duration(1-term) + time.Second)
			s.state.ApplyAll([]state.LogEntry{{Index: 2 + term, Term: 4 + term, Time: time.Now(), Command: &command.Batch{}}})
		}
		time.Sleep(time.Minute)
		s.Follow("n1", 5)
		const gap = "cluster: gap | s1 knows of no leader in this time. Without one, agents drop failed instances by themselves, and the events come later\n"
		const lost = "leader: lost | no leader is known\n"
		s.expect(Query{Since: sure[0]}, nil, lost+"leader n2: elected\n"+lost+gap+"leader n2: elected\n"+gap+"leader n1: elected")
		for want, times := range [][]time.Time{sure, doubted} {
			for _, when := range times {
				if _, past := s.instancesAt(when); len(past.Doubts) != want {
					t.Errorf("at %v: %q", when, past.Doubts)
				}
			}
		}
	})
}

func TestKeyListPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		s.commit(nil, set("read/a", ""), set("list/a", ""))
		reader := readerWith(t, `key_prefix "read/" { policy = "read" } key_prefix "list/" { policy = "list" }`)
		reader.KeyListPolicy = true
		s.expect(Query{}, reader, "key list/a: created")
	})
}
