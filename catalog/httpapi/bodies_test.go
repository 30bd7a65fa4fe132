package httpapi

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
	"muster/catalog/command"
)

// newGatedAgent returns an agent without a network, and its gates.
func newGatedAgent(t *testing.T) (*fixture, *admission.Control) {
	control := admission.New(func() int { return 0 }, slog.New(slog.DiscardHandler))
	return newFixture(t, func(c *Config, d *Deps) {
		withoutNetwork(c, d)
		d.Admission = control
		d.Registrations = new(fakeAgent)
	}), control
}

// fillGate lets other callers take all the room.
func fillGate(t *testing.T, g *admission.Gate) {
	for n := range 2 {
		_, _ = g.Enter(t.Context(), admission.Caller{Address: fmt.Sprint(n)}, g.Size/2, 0)
	}
}

// isEmptyGate reports whether nobody holds room.
func isEmptyGate(t *testing.T, g *admission.Gate) bool {
	for n := range 2 {
		leave, err := g.Enter(t.Context(), admission.Caller{Address: fmt.Sprint(n)}, g.Size/2, 0)
		if err != nil {
			return false
		}
		defer leave()
	}
	return true
}

func newPut(path, body string) *http.Request {
	return httptest.NewRequest("PUT", "http://localhost"+path, strings.NewReader(body))
}

// serviceWithChecks returns a registration with n times the same check.
func serviceWithChecks(id string, n int, check string) string {
	return fmt.Sprintf(`{"ID": %q, "Name": "web", "Checks": [%s]}`, id, strings.Repeat(check+",", n-1)+check)
}

func TestBodiesWithManyValuesWaitForRoom(t *testing.T) {
	const register, ttl = "/v1/agent/service/register", `{"TTL": "1m"}`
	many := strings.Repeat("{},", 1000)

	for _, tt := range []struct {
		name, path, body string
		idle, full       int // the status while the gate is empty, and while it is full
	}{
		{"an ordinary registration", register, serviceWithChecks("web", 3, ttl), 200, 200},
		{"1,500 checks", register, serviceWithChecks("web", 1500, ttl), 200, 429},
		{"checks that repeat a long ID", register, serviceWithChecks(strings.Repeat("x", 20_000), 20, ttl), 200, 429},
		{"more repeats than fit an entry", register, serviceWithChecks(strings.Repeat("x", 20_000), 300, ttl), 413, 429},
		{"a transaction", "/v1/txn", "[" + many + "{}]", 413, 429},
		{"values behind a comment", "/v1/txn", `[/* " */` + many + "{}]", 413, 429},
		{"a heartbeat with JSON as its output", "/v1/agent/check/update/c", `{"Status": "passing", "Output": "\"` + many + `"}`, 200, 200},
		{"a key with JSON as its value", "/v1/kv/a", many, 200, 200},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, control := newGatedAgent(t)
				for _, want := range []int{tt.idle, tt.full} {
					w := httptest.NewRecorder()
					f.ServeHTTP(w, newPut(tt.path, tt.body))
					if w.Code != want {
						t.Errorf("%d %.200s, want %d", w.Code, w.Body, want)
					}
					fillGate(t, &control.Decoded)
				}
			})
		})
	}
}

func TestAnUnreadResponseHoldsNoRoomForDecoding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, control := newGatedAgent(t)

		var stalled atomic.Int32
		w := stalledWriter{httptest.NewRecorder(), &stalled, t.Context().Done()}
		go f.ServeHTTP(w, newPut("/v1/txn", "["+strings.Repeat("{},", 5000)+"{}]"))
		synctest.Wait()

		if stalled.Load() != 1 || !isEmptyGate(t, &control.Decoded) {
			t.Errorf("%d responses are stalled, and the gate is not empty", stalled.Load())
		}
	})
}

func TestHTTP2BodiesAreReadOnlyWhileThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, control := newGatedAgent(t)
		put := func(size int) int {
			w, r := httptest.NewRecorder(), newPut("/v1/kv/a", strings.Repeat("x", size))
			r.ProtoMajor = 2
			f.ServeHTTP(w, r)
			return w.Code
		}

		if status := put(500_000); status != 200 || !isEmptyGate(t, &control.ReadAhead) {
			t.Errorf("a large body gets %d, or keeps its room", status)
		}

		fillGate(t, &control.ReadAhead)
		began := time.Now()
		if large, small := put(20_000), put(5000); large != 429 || small != 200 || time.Since(began) > 0 {
			t.Errorf("without room, a large body gets %d and a small one %d, after %v", large, small, time.Since(began))
		}
	})
}

func TestAnUnreadHTTP2BodyIsDropped(t *testing.T) {
	f, _ := newGatedAgent(t)
	from, to := io.Pipe()
	r := httptest.NewRequest("PUT", "http://localhost/no/such/route", from)
	r.ProtoMajor = 2

	f.ServeHTTP(httptest.NewRecorder(), r)

	to.CloseWithError(io.ErrNoProgress)
	if _, err := from.Read(nil); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("the body is still open: %v", err)
	}
}

func TestABlockingQueryHoldsNoRoomForItsBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, control := newGatedAgent(t)
		f.put("/v1/kv/a", "v")

		r := newPut("/v1/kv/a?index=1&wait=1m", strings.Repeat("x", 100_000))
		r.Method = "GET"
		w := httptest.NewRecorder()
		go f.ServeHTTP(w, r)
		synctest.Wait()

		if !isEmptyGate(t, &control.Bodies) {
			t.Error("the query holds room while it waits")
		}
		time.Sleep(2 * time.Minute)
	})
}

// abortableWriter belongs to a request whose body fails when the read deadline is set to the present.
type abortableWriter struct {
	*httptest.ResponseRecorder
	body *io.PipeWriter
}

func (w abortableWriter) SetReadDeadline(at time.Time) error {
	if !at.IsZero() && !at.After(time.Now()) {
		w.body.CloseWithError(io.ErrNoProgress)
	}
	return nil
}

func TestAnIdleUploadYieldsItsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, control := newGatedAgent(t)
		control.Bodies.PerCaller = 1
		large := strings.Repeat("x", 100_000)

		from, to := io.Pipe()
		defer to.Close()
		idle := abortableWriter{httptest.NewRecorder(), to}
		go f.ServeHTTP(idle, httptest.NewRequest("PUT", "http://localhost/v1/kv/idle", from))
		_, _ = io.WriteString(to, large)

		w := httptest.NewRecorder()
		f.ServeHTTP(w, newPut("/v1/kv/a", large))
		synctest.Wait()
		if w.Code != 200 || idle.Code != 429 {
			t.Errorf("the waiting upload gets %d %s, and the idle one %d", w.Code, w.Body, idle.Code)
		}
	})
}

// stalledAgent stores each registration, and then waits for servers that do not answer.
type stalledAgent struct{ fakeAgent }

func (*stalledAgent) Register(by *command.Requester, _ catalog.ServiceDefinition, _ bool) error {
	by.Stored()
	time.Sleep(2 * time.Second)
	return nil
}

func TestRegistrationsHoldNoRoomWhileTheServersStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := admission.New(func() int { return 0 }, slog.New(slog.DiscardHandler))
		f := newFixture(t, func(c *Config, d *Deps) {
			withoutNetwork(c, d)
			d.Admission = control
			d.Registrations = new(stalledAgent)
		})

		var programs sync.WaitGroup
		for n := range 20 {
			programs.Go(func() {
				w := httptest.NewRecorder()
				f.ServeHTTP(w, newPut("/v1/agent/service/register", serviceWithChecks(fmt.Sprint(n), 200, `{"TTL": "1m"}`)))
				if w.Code != http.StatusOK {
					t.Errorf("registration %d: %d %s", n, w.Code, w.Body)
				}
			})
		}
		programs.Wait()
	})
}
