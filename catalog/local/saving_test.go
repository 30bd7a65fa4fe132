package local

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
)

// stallDisk makes every write of a store hang, until the returned function is called.
func stallDisk(s *Store) (resume func()) {
	resumed := make(chan struct{})
	s.disk.place = func(files []atomicfile.File) error {
		<-resumed
		return atomicfile.Place(files)
	}

	return func() {
		close(resumed)
		synctest.Wait()
	}
}

// inBackground starts a call, and returns when that has ended or hangs.
func inBackground(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	synctest.Wait()
	return result
}

func TestAStuckDiskBlocksOnlyRegistrations(t *testing.T) {
	reload := func(s *Store) error {
		_, err := s.LoadConfig([]catalog.ServiceDefinition{svc("a")}, nil)
		return err
	}
	expire := func(s *Store) error {
		s.Reap(time.Now().Add(2 * time.Hour))
		return nil
	}

	stuckWrites := map[string]func(*Store) error{
		"a registration": func(s *Store) error { return s.Register(svc("d", ttl("new")), false) },
		"maintenance":    func(s *Store) error { return s.SetMaintenance("d", true, "", 0) },
	}
	changes := map[string]func(*Store) error{
		"maintenance":               func(s *Store) error { return s.SetMaintenance("", true, "", 0) },
		"end of maintenance":        func(s *Store) error { return s.SetMaintenance("b", false, "", 0) },
		"expiry of maintenance":     expire,
		"deregistration":            func(s *Store) error { return s.Deregister("b") },
		"deregistration of a check": func(s *Store) error { return s.DeregisterCheck("c") },
		"stranding":                 func(s *Store) error { return s.Strand("") },
		"reload":                    reload,
	}

	prepare := func(t *testing.T, dir string) *Store {
		s := open(t, dir)
		must(t, s.Register(svc("a", ttl("c")), false), s.Register(svc("b"), false), s.Register(svc("d"), false))
		must(t, s.SetMaintenance("b", true, "", time.Hour))
		return s
	}

	for stuckName, stuck := range stuckWrites {
		for name, change := range changes {
			t.Run(name+" behind "+stuckName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					dir := t.TempDir()
					s := prepare(t, dir)
					resume := stallDisk(s)
					first := inBackground(func() error { return stuck(s) })
					time.Sleep(time.Minute)

					before := summary(s)
					began := time.Now()
					must(t, change(s))
					if summary(s) == before || time.Since(began) > 0 || s.Unsaved() == nil {
						t.Errorf("after %s the store has %q, and unsaved is %v", time.Since(began), summary(s), s.Unsaved())
					}

					resume()
					must(t, <-first, s.Unsaved())

					goodDir := t.TempDir()
					good := prepare(t, goodDir)
					must(t, stuck(good), change(good))
					if got, want := summary(s), summary(good); got != want {
						t.Errorf("the store has %q, and one with a good disk %q", got, want)
					}
					if got, want := summary(open(t, dir)), summary(open(t, goodDir)); got != want {
						t.Errorf("a restart finds %q, and on a good disk %q", got, want)
					}
				})
			})
		}
	}
}

func TestTheFirstCallerOfAStuckDiskReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		defer stallDisk(s)()

		result := inBackground(func() error { return s.SetMaintenance("", true, "", 0) })
		if s.Check(catalog.NodeMaintenance) == nil || len(result) > 0 {
			t.Error("the maintenance must be in effect at once, while its caller waits for the disk")
		}

		time.Sleep(3 * time.Second)
		if len(result) == 0 || s.Unsaved() == nil {
			t.Errorf("%d calls have returned, and unsaved is %v", len(result), s.Unsaved())
		}
	})
}

func TestARepeatedCallWaitsForTheSaveOfTheFirst(t *testing.T) {
	maintain := func(s *Store) error { return s.SetMaintenance("", true, "", 0) }

	for name, earlier := range map[string]func(*Store) error{
		"its file is being written":      func(*Store) error { return nil },
		"it waits behind a registration": func(s *Store) error { return s.Register(svc("a"), false) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				s := open(t, dir)
				resume := stallDisk(s)

				inBackground(func() error { return earlier(s) })
				first := inBackground(func() error { return maintain(s) })
				second := inBackground(func() error { return maintain(s) })
				if len(second) > 0 {
					t.Error("the second call has returned, and a crash would still undo the maintenance")
				}

				resume()
				must(t, <-first, <-second, s.Unsaved())
				if open(t, dir).Check(catalog.NodeMaintenance) == nil {
					t.Error("a restart finds no maintenance")
				}
			})
		})
	}
}

func TestASlowDiskIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		s.disk.place = func(files []atomicfile.File) error {
			time.Sleep(5 * time.Second)
			return atomicfile.Place(files)
		}

		must(t, s.Register(svc("a"), false))
		_, err := s.TakeOver([]catalog.ServiceDefinition{svc("b")}, nil)
		must(t, err, s.Unsaved())

		if got := summary(open(t, dir)); got != "a b |" {
			t.Errorf("a restart finds %q", got)
		}
	})
}

func TestChangesThatOvertakeAStuckRegistration(t *testing.T) {
	again := func(s *Store) error { return s.Register(svc("a", ttl("new")), false) }
	check := func(id string) func(*Store) error {
		return func(s *Store) error {
			return s.RegisterCheck(catalog.CheckDefinition{ID: id, ServiceID: "a", TTL: time.Hour})
		}
	}
	dropService := func(s *Store) error { return s.Deregister("a") }
	dropCheck := func(s *Store) error { return s.DeregisterCheck("c") }

	for _, c := range []struct {
		name             string
		register, change func(*Store) error
		code             catalog.Code // of the registration
		want             string       // in memory and after a restart
	}{
		{"the service goes for good", again, dropService, catalog.Conflict, "|"},
		{"the check goes for good", check("c"), dropCheck, catalog.Conflict, "a |"},
		{"another check in the same file goes", again, dropCheck, "", "a | new=c"},
		{"the service of a new check goes", check("new"), dropService, catalog.NotFound, "|"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				s := open(t, dir)
				must(t, s.Register(svc("a", ttl("c")), false))

				resume := stallDisk(s)
				result := inBackground(func() error { return c.register(s) })
				must(t, c.change(s))
				resume()

				if err := <-result; catalog.CodeOf(err) != c.code {
					t.Errorf("the registration returns %v, want the code %q", err, c.code)
				}
				restarted := open(t, dir)
				if summary(s) != c.want || summary(restarted) != c.want || len(restarted.waiting) > 0 {
					t.Errorf("the store has %q, and after a restart %q with %d orphans, want %q",
						summary(s), summary(restarted), len(restarted.waiting), c.want)
				}
			})
		})
	}
}
