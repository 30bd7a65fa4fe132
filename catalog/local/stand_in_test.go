package local

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

// ownTokenCheck returns the check "own" with the token "own", which may write nothing until a test grants it.
func ownTokenCheck(serviceID string) catalog.CheckDefinition {
	def := ttl("own")
	def.ServiceID = serviceID
	def.Token = "own"
	return def
}

func webService(id string, checks ...catalog.CheckDefinition) catalog.ServiceDefinition {
	def := svc(id, checks...)
	def.Token = "web"
	return def
}

// isAnswered reports whether the catalog has an instance as healthy.
func (b *fixture) isAnswered(id string) bool {
	snap := b.state.Snapshot()
	i := snap.Instance(self.Name, id)
	return i != nil && catalog.Worst(snap.EntryOf(i).Checks).Healthy()
}

func TestACheckWithADeniedTokenCounts(t *testing.T) {
	for _, c := range []struct {
		name     string
		register func(*Store) error
		instance string // whose health must follow the check
	}{
		{"it comes with its instance", func(s *Store) error { return s.Register(webService("b", ownTokenCheck("")), false) }, "b"},
		{"it comes later", func(s *Store) error { return s.RegisterCheck(ownTokenCheck("a")) }, "a"},
		{"it replaces the last check", func(s *Store) error { return s.Register(webService("a", ownTokenCheck("")), true) }, "a"},
		{"it belongs to the node", func(s *Store) error { return s.RegisterCheck(ownTokenCheck("")) }, "a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withACLs(t, func(b *fixture, grant func(secret, rules string)) {
				must(t, c.register(b.store))
				pause(soon)

				for _, status := range []catalog.Status{catalog.Critical, catalog.Passing, catalog.Critical, catalog.Passing} {
					b.report(t, "own", status)
					if got := b.isAnswered(c.instance); got != status.Healthy() {
						t.Errorf("the check is %s, and the instance is in the answers: %v", status, got)
					}
				}

				pause(time.Minute)
				before := b.applied()
				pause(10 * time.Minute)
				if b.applied() != before || len(b.syncer.Refusals()) != 1 {
					t.Errorf("%d writes while nothing changed, and the refusals are %v", b.applied()-before, b.syncer.Refusals())
				}

				grant("own", writesWeb+` node "n1" { policy = "write" }`)
				pause(2 * deniedPause)
				b.refuses(t, 0)
				if !b.store.CheckSynced(b.state.Snapshot(), "own") {
					t.Errorf("the token is valid now, and the catalog has %+v", b.state.Snapshot().Check(self.Name, "own"))
				}
			})
		})
	}
}

func TestAnInstanceNeverPrecedesItsCheck(t *testing.T) {
	for name, rules := range map[string]string{"the token is valid": writesWeb, "the token is denied": ""} {
		t.Run(name, func(t *testing.T) {
			withACLs(t, func(b *fixture, grant func(secret, rules string)) {
				grant("own", rules)
				b.with(func() {
					b.before = func(command.Command) error {
						if b.isAnswered("b") {
							t.Error("the instance is in the answers before its first result")
						}
						return nil
					}
				})

				must(t, b.store.Register(webService("b", ownTokenCheck("")), false))
				pause(time.Minute)
				b.want(t, "own", catalog.Critical)

				_, err := b.replica.Apply(t.Context(), &command.Deregister{Node: self.Name, ServiceID: "b"})
				must(t, err)
				pause(time.Minute)
				b.want(t, "own", catalog.Critical)
			})
		})
	}
}

func TestAStandInHasOnlyTheResult(t *testing.T) {
	withACLs(t, func(b *fixture, _ func(secret, rules string)) {
		def := catalog.CheckDefinition{
			ID: "own", ServiceID: "a", Token: "own", Notes: "mine", TCP: "10.0.0.9:80", Interval: time.Second, Observers: 3,
		}
		must(t, b.store.RegisterCheck(def))
		pause(soon)
		b.want(t, "own", "") // a check without a result takes no running instance out

		must(t, b.store.Report("own", health.Result{Status: catalog.Critical, Output: "refused", Seen: time.Now()}))
		pause(soon)
		got := b.state.Snapshot().Check(self.Name, "own")
		if got == nil || got.Definition != nil || got.Notes == def.Notes {
			t.Errorf("the catalog has %+v, want a row that makes no other agent probe", got)
		}

		must(t, b.store.DeregisterCheck("own"))
		pause(soon)
		b.want(t, "own", "")
	})
}

func TestAFailureCountsWhenBothTokensAreDenied(t *testing.T) {
	withACLs(t, func(b *fixture, grant func(secret, rules string)) {
		grant("web", "")
		must(t, b.store.RegisterCheck(ownTokenCheck("a")))

		b.report(t, "own", catalog.Passing)
		if !b.isAnswered("a") {
			t.Error("a healthy instance has left the answers")
		}

		b.report(t, "own", catalog.Critical)
		for range 3 {
			if b.isAnswered("a") {
				t.Error("the instance stays in the answers, although its check fails")
			}
			pause(time.Minute)
		}
	})
}

func TestAFailureCountsAfterADeniedMove(t *testing.T) {
	for name, token := range map[string]acl.Secret{"its own token": "own", "its service's token": ""} {
		t.Run(name, func(t *testing.T) {
			withACLs(t, func(b *fixture, grant func(secret, rules string)) {
				must(t, b.store.Register(webService("b"), false))
				pause(soon)
				if token == "" {
					grant("web", "")
				}

				moved := ttl("c")
				moved.ServiceID = "b"
				moved.Token = token
				must(t, b.store.DeregisterCheck("c"), b.store.RegisterCheck(moved))

				b.report(t, "c", catalog.Critical)
				if b.isAnswered("b") {
					t.Error("the instance stays in the answers, although its check fails")
				}
			})
		})
	}
}

func TestARefusedCheckCountsIfItFailsFromItsStart(t *testing.T) {
	withACLs(t, func(b *fixture, _ func(secret, rules string)) {
		must(t, b.store.Register(svc("a", ttl("c"), ttl("added")), false)) // without a token
		pause(soon)
		if !b.isAnswered("a") {
			t.Error("a check without a result has taken the instance out")
		}

		must(t, b.store.Report("added", health.Result{Status: catalog.Critical, Reply: catalog.Passing, Output: "1 of 3", Seen: time.Now()}))
		pause(soon)
		if !b.isAnswered("a") {
			t.Error("a check that only needs more successes has removed the instance")
		}

		b.report(t, "added", catalog.Critical)
		if b.isAnswered("a") {
			t.Error("the instance stays in the answers, although its check has never passed")
		}
	})
}

func TestADeniedSuccessorKeepsAFailedInstanceOut(t *testing.T) {
	withACLs(t, func(b *fixture, _ func(secret, rules string)) {
		b.report(t, "c", catalog.Critical)
		b.with(func() {
			b.before = func(command.Command) error {
				if b.isAnswered("a") {
					t.Error("the instance is in the answers between two writes")
				}
				return nil
			}
		})

		must(t, b.store.Register(webService("a", ownTokenCheck("")), true))
		pause(time.Minute)

		b.want(t, "c", "")
		if b.isAnswered("a") {
			t.Error("the instance is back in the answers, although no check has passed")
		}
	})
}

func TestACheckMovesBetweenServicesWithDifferentTokens(t *testing.T) {
	for name, token := range map[string]acl.Secret{"its service's token": "", "a denied token of its own": "own"} {
		t.Run(name, func(t *testing.T) {
			withACLs(t, func(b *fixture, grant func(secret, rules string)) {
				grant("db", `service "db" { policy = "write" }`)
				must(t, b.store.Register(catalog.ServiceDefinition{ID: "b", Name: "db", Token: "db"}, false))
				pause(soon)

				moved := ttl("c")
				moved.ServiceID = "b"
				moved.Token = token
				must(t, b.store.DeregisterCheck("c"), b.store.RegisterCheck(moved))

				for _, status := range []catalog.Status{catalog.Critical, catalog.Passing, catalog.Critical} {
					b.report(t, "c", status)
					pause(3 * deniedPause)
					if got := b.isAnswered("b"); got != status.Healthy() {
						t.Errorf("the check is %s, and the instance is in the answers: %v", status, got)
					}
				}

				if left := b.state.Snapshot().ChecksOfInstance(self.Name, "a"); len(left) > 0 {
					t.Errorf("the former service still has %+v", left[0])
				}

				before := b.applied()
				pause(10 * time.Minute)
				if b.applied() != before {
					t.Errorf("%d writes while nothing changed", b.applied()-before)
				}
			})
		})
	}
}

func TestAStandInNeverReplacesACheckWithObservers(t *testing.T) {
	observed := catalog.CheckDefinition{ID: "own", Token: "own", TCP: "10.0.0.9:80", Interval: time.Second, Observers: 3}

	for name, copyHasCheck := range map[string]bool{"the copy has the check": true, "the check is only sent": false} {
		t.Run(name, func(t *testing.T) {
			var copied *state.Snapshot
			withACLs(t, func(b *fixture, grant func(secret, rules string)) {
				grant("own", writesWeb)
				pause(time.Second)
				if !copyHasCheck {
					copied = b.state.Snapshot()
				}

				must(t, b.store.Register(webService("b", observed), false))
				b.report(t, "own", catalog.Passing)
				pause(time.Second)
				if copyHasCheck {
					copied = b.state.Snapshot()
				}

				defined := b.state.Snapshot().Check(self.Name, "own").DefinedIndex
				lock := catalog.Session{ID: self.ID, Node: self.Name, ServiceChecks: []string{"own"}, Behavior: catalog.ReleaseKeys}
				_, err := b.replica.Apply(t.Context(), &command.CreateSession{Session: lock})
				must(t, err)

				// The servers do not find the row of this result, so the syncer writes all rows again.
				_, err = b.replica.Apply(t.Context(), &command.Deregister{Node: self.Name, ServiceID: "a"})
				must(t, err)
				b.report(t, "c", catalog.Critical)
				pause(2 * time.Second)
				b.want(t, "c", catalog.Critical)

				if got := b.state.Snapshot().Check(self.Name, "own"); got.DefinedIndex != defined {
					t.Errorf("the check was defined anew, which drops its observers' results: %+v", got)
				}
				if sessions, _ := b.state.Snapshot().Sessions(); len(sessions) != 1 {
					t.Error("the session has ended, although its check has never failed")
				}
			}, lagging(&copied))
		})
	}
}

func TestACheckWaitsForItsRefusedInstance(t *testing.T) {
	withACLs(t, func(b *fixture, grant func(secret, rules string)) {
		grant("own", `node "n1" { policy = "write" } service "db" { policy = "write" }`)
		observed := catalog.CheckDefinition{ID: "own", Token: "own", TCP: "10.0.0.9:80", Interval: time.Second, Observers: 3}
		db := catalog.ServiceDefinition{ID: "b", Name: "db", Token: "db", Checks: []catalog.CheckDefinition{observed}}
		must(t, b.store.Register(db, false))
		pause(time.Minute)

		before := b.applied()
		pause(time.Minute)
		if b.applied() != before {
			t.Errorf("%d writes while nothing changed", b.applied()-before)
		}

		b.with(func() {
			b.before = func(command.Command) error {
				if b.isAnswered("b") {
					t.Error("the instance is in the answers before its first result")
				}
				return nil
			}
		})
		grant("db", `service "db" { policy = "write" }`)
		pause(2 * deniedPause)

		b.refuses(t, 0)
		if !b.store.ServiceSynced(b.state.Snapshot(), "b") {
			t.Errorf("the token is valid now, and the catalog has %+v", b.state.Snapshot().Check(self.Name, "own"))
		}
	})
}
