package local

import (
	"errors"
	"testing"
	"testing/synctest"

	"muster/catalog"
	"muster/catalog/command"
)

var errRefused = errors.New("refused")

func TestEveryChangeAsksItsRequester(t *testing.T) {
	type by = *command.Requester
	changes := map[string]func(*Registrar, by) error{
		"registration":              func(r *Registrar, by by) error { return r.Register(by, svc("b"), false) },
		"registration of a check":   func(r *Registrar, by by) error { return r.RegisterCheck(by, ttl("d")) },
		"deregistration":            func(r *Registrar, by by) error { return r.Deregister(by, "a") },
		"deregistration of a check": func(r *Registrar, by by) error { return r.DeregisterCheck(by, "c") },
		"maintenance":               func(r *Registrar, by by) error { return r.SetMaintenance(by, "a", true, "", 0) },
		"end of maintenance":        func(r *Registrar, by by) error { return r.SetMaintenance(by, "", false, "", 0) },
		"heartbeat":                 func(r *Registrar, by by) error { return r.UpdateTTL(by, "c", catalog.Passing, "") },
		"drain": func(r *Registrar, by by) error {
			_, err := r.Drain(by, "a", "")
			return err
		},
	}

	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			r := newHost(t, 1).Registrar
			must(t, r.Register(nil, svc("a", ttl("c")), false), r.SetMaintenance(nil, "", true, "", 0))
			before := summary(r.store)

			err := change(r, &command.Requester{Authorize: func() error { return errRefused }})
			if !errors.Is(err, errRefused) || summary(r.store) != before {
				t.Errorf("a refused change returns %v, and turns %q into %q", err, before, summary(r.store))
			}

			must(t, change(r, &command.Requester{Authorize: func() error {
				if r.store.heartbeatMu.TryLock() {
					r.store.heartbeatMu.Unlock()
					t.Error("an edit could come between the verdict and the change")
				}
				return nil
			}}))
			if summary(r.store) == before {
				t.Error("a permitted change has no effect")
			}
		})
	}
}

func TestARegistrationIsAuthorizedAgainAfterTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		onlyUnusedID := &command.Requester{Authorize: func() error {
			if s.Instance("db") != nil {
				return errRefused
			}
			return nil
		}}

		resume := stallDisk(s)
		shop := inBackground(func() error {
			return s.For(onlyUnusedID).Register(catalog.ServiceDefinition{ID: "db", Name: "shop"}, false)
		})
		load(t, s, []catalog.ServiceDefinition{{Name: "db"}})
		resume()

		if err := <-shop; !errors.Is(err, errRefused) || s.Instance("db").Name != "db" {
			t.Errorf("the registration returns %v, and the ID db belongs to %s", err, s.Instance("db").Name)
		}
		if restored := open(t, dir).Instance("db"); restored != nil {
			t.Errorf("a restart brings the refused registration of %s back", restored.Name)
		}
	})
}
