package admission

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

var greedy, modest = Caller{Address: "greedy"}, Caller{Address: "modest"}

func TestTheCallerWithTheLeastGoesNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Gate{Size: 10}
		var mu sync.Mutex
		var order []string
		var work sync.WaitGroup
		for _, who := range []Caller{greedy, greedy, greedy, greedy, greedy, modest} {
			work.Go(func() {
				leave, err := g.Enter(t.Context(), who, 5, time.Minute)
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				order = append(order, who.Address)
				mu.Unlock()
				time.Sleep(time.Second)
				leave()
			})
			time.Sleep(time.Millisecond)
		}
		work.Wait()
		if got := strings.Join(order, " "); got != "greedy greedy modest greedy greedy greedy" || g.used != 0 || len(g.shares) != 0 {
			t.Errorf("%s; %d is still used by %d callers", got, g.used, len(g.shares))
		}
	})
}

func TestGateLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Gate{Size: 10, PerCaller: 4, MaxWaiting: 4}
		enter := func(who Caller, size int) (catalog.Code, time.Duration) {
			began := time.Now()
			_, err := g.Enter(t.Context(), who, size, time.Minute)
			return catalog.CodeOf(err), time.Since(began)
		}
		expect := func(what string, who Caller, size int, want catalog.Code, after time.Duration) {
			if got, took := enter(who, size); got != want || took != after {
				t.Errorf("%s: %q after %v, want %q after %v", what, got, took, want, after)
			}
		}
		expect("a request larger than the gate", greedy, 1000, "", 0)
		expect("more than a share", greedy, 1, catalog.Busy, time.Minute)
		go enter(greedy, 4)
		synctest.Wait()
		expect("a queue that is full", greedy, 1, catalog.Busy, 0)
		expect("another caller", modest, 4, "", 0)
		time.Sleep(time.Minute)
	})
}

func TestHeaviestCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Callers
		c.Count(greedy, 100*mib, true)
		for n := range 3 * maxCallers {
			c.Count(Caller{Address: strconv.Itoa(n)}, 0, false)
		}
		time.Sleep(40 * time.Second)
		c.Count(greedy, 1, false)
		if uses, span := c.Heaviest(1); uses[0] != (Use{greedy, 2, 100*mib + 1, 1}) || span != 40*time.Second {
			t.Errorf("%+v in %v", uses, span)
		}
		time.Sleep(time.Minute)
		if uses, _ := c.Heaviest(1); len(uses) > 0 || c.Refused() != 1 {
			t.Errorf("a minute later: %+v, %d refused", uses, c.Refused())
		}
	})
}

func TestRates(t *testing.T) {
	for config, want := range map[RateConfig]int{
		{Disabled, 1, 1}: 100, {Permissive, 1, 1}: 100, {Enforcing, -1, 0}: 100, {Enforcing, 0, -1}: 0, {Enforcing, 2, -1}: 100, {Enforcing, 0.5, -1}: 5,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := Rates{Logger: slog.New(slog.DiscardHandler)}
			r.Set(config)
			began, passed := time.Now(), 0
			for range 100 {
				if r.Read(t.Context(), greedy) == nil {
					passed++
				}
			}
			if slowed := time.Since(began) == 40*time.Second; passed != want || slowed != (config.Reads == 2) {
				t.Errorf("%+v: %d pass in %v, want %d", config, passed, time.Since(began), want)
			}
		})
	}
}

// store is a state that is past its limit of 1 MiB.
type store struct {
	*Control
	state *state.State
}

func newFullStore(t *testing.T) store {
	limit := 0
	s := store{New(func() int { return limit }, nil), state.New()}
	for _, c := range []command.Command{set("small", 10), set("a", 500_000), set("b", 500_000), set("c", 500_000), &command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}}} {
		if err := s.commit(t, c); err != nil {
			t.Fatal(err)
		}
	}
	limit = mib
	return s
}

func (s store) commit(t *testing.T, c command.Command) error {
	_, err := s.Commit(t.Context(), c, s.state.Snapshot, func() (command.Result, error) { return s.state.Apply(s.state.Applied()+1, c) })
	return err
}

func set(key string, size int) *command.SetKey {
	return &command.SetKey{Key: []byte(key), Value: make([]byte, size)}
}

func TestWritesPastTheLimit(t *testing.T) {
	txn := func(verb string) *command.Txn {
		return &command.Txn{Ops: []command.TxnOp{{KV: &command.TxnKV{Verb: verb, Key: []byte("new")}}}}
	}
	for name, row := range map[string]struct {
		command command.Command
		want    catalog.Code
	}{
		"a new key":            {set("new", 0), catalog.Full},
		"in a transaction":     {txn("set"), catalog.Full},
		"retried":              {&command.Once{Command: set("new", 0)}, catalog.Full},
		"a larger value":       {set("a", 500_001), catalog.Full},
		"a value of that size": {set("a", 500_000), ""},
		"a small one grows":    {set("small", 100), ""},
		"a key as a lock":      {&command.SetKey{Key: []byte("new"), CAS: true}, ""},
		"a delete":             {txn("delete"), ""},
		"a session":            {&command.CreateSession{Session: catalog.Session{ID: "11111111-1111-4111-8111-111111111111", Node: "n1", Behavior: "release"}}, ""},
		"a service":            {&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}, Instance: &catalog.Instance{ID: "web", Name: "web"}}, ""},
	} {
		if err := newFullStore(t).commit(t, row.command); catalog.CodeOf(err) != row.want || err != nil && !strings.Contains(err.Error(), LimitKey) {
			t.Errorf("%s: %v, want %q", name, err, row.want)
		}
	}
}

func TestTheReserveIsBounded(t *testing.T) {
	const session = "11111111-1111-4111-8111-111111111111"
	s := newFullStore(t)
	fill := func(prefix string, write command.SetKey) (n int) {
		for ; n < 1000; n++ {
			c := write
			if c.Key, c.Value = fmt.Append(nil, prefix, n), make([]byte, 10_000); s.commit(t, &c) != nil {
				break
			}
		}
		return n
	}
	queued := fill("queue", command.SetKey{CAS: true})
	if err := s.commit(t, &command.CreateSession{Session: catalog.Session{ID: session, Node: "n1", Behavior: "release"}}); err != nil {
		t.Errorf("a session after a runaway queue: %v", err)
	}
	locks := fill("lock", command.SetKey{Acquire: session})
	if queued < 50 || queued > 53 || locks < 50 || locks > 53 || s.CheckServices(s.state.Snapshot()) != nil {
		t.Errorf("1 MiB holds %d keys and %d locks of 10 kB; services: %v", queued, locks, s.CheckServices(s.state.Snapshot()))
	}
	for update, want := range map[bool]bool{false: true, true: false} {
		if err := s.commit(t, &command.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{}, Update: update}}); IsRefusal(err) != want {
			t.Errorf("a policy with Update %v: %v", update, err)
		}
	}
	if err := cmp.Or(s.commit(t, &command.DeleteKey{Tree: true}), s.commit(t, set("new", 1000))); err != nil || s.state.Snapshot().Stored().Keys > 1500 {
		t.Errorf("after a delete: %v, %+v", err, s.state.Snapshot().Stored())
	}
}

func TestARestoreCountsTheSameSize(t *testing.T) {
	s, copied := newFullStore(t).state.Snapshot(), state.New()
	var file bytes.Buffer
	if err := cmp.Or(s.Persist(&file), copied.Restore(&file)); err != nil || copied.Snapshot().Stored() != s.Stored() || s.Stored().Services == 0 {
		t.Errorf("%+v becomes %+v: %v", s.Stored(), copied.Snapshot().Stored(), err)
	}
}

func TestHoldsCountForTheRateButNeedNoRoom(t *testing.T) {
	s, n1 := newFullStore(t), catalog.Selection{Node: "n1"}
	hold, lift := &command.SetHold{Hold: catalog.Hold{Selection: n1}}, &command.LiftHold{Selection: n1}
	if err := cmp.Or(s.commit(t, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}), s.commit(t, hold)); err != nil {
		t.Errorf("past the limit of data: %v", err)
	}
	s.Rates.Logger = slog.New(slog.DiscardHandler)
	s.Rates.Set(RateConfig{Mode: Enforcing})
	if held, lifted := s.commit(t, hold), s.commit(t, lift); catalog.CodeOf(held) != catalog.Busy || lifted != nil {
		t.Errorf("past the rate: set: %v; lift: %v", held, lifted)
	}
}

func TestHealthPassesAFullGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFullStore(t)
		if _, err := s.Commits.Enter(t.Context(), greedy, math.MaxInt, 0); err != nil {
			t.Fatal(err)
		}
		check := &command.Txn{Ops: []command.TxnOp{{Check: &command.TxnCheck{Verb: "set", Check: catalog.Check{Node: "n1", ID: "up", Name: "up", Status: catalog.Critical}}}}}
		key, health := s.commit(t, set("small", 1)), cmp.Or(s.commit(t, check), s.commit(t, &command.Deregister{Node: "n1"}))
		if catalog.CodeOf(key) != catalog.Busy || health != nil {
			t.Errorf("a key: %v; a check and a deregistration: %v", key, health)
		}
	})
}

func TestRoomFor(t *testing.T) {
	for _, row := range []struct {
		name         string
		limit        int
		isConfigured bool
		want         int
	}{
		{"a small server", 128 * mib, false, 32 * mib},
		{"a large server, whose clients may be small", 1024 * mib, false, 64 * mib},
		{"a server that does not know its memory", 0, false, 64 * mib},
		{"the operator's choice", 1024 * mib, true, 256 * mib},
	} {
		if got := RoomFor(row.limit, row.isConfigured); got != row.want {
			t.Errorf("%s: the room is %d, want %d", row.name, got, row.want)
		}
	}
}
