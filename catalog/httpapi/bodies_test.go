package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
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
		{"a short body that may have many repeats", register, serviceWithChecks(strings.Repeat("x", 2000), 10, ttl), 200, 429},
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

// beginUpload sends the first half of a large body over a real connection. The reader yields the response.
func beginUpload(t *testing.T, f *fixture) *bufio.Reader {
	c, err := net.Dial("tcp", f.host)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout))

	const header = "PUT /v1/kv/idle HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n"
	if _, err := io.WriteString(c, header+strings.Repeat("x", 50_000)); err != nil {
		t.Fatal(err)
	}
	return bufio.NewReader(c)
}

// It needs a real connection, because net/http ends the context of a request whose read is interrupted.
func TestAnIdleUploadYieldsItsRoom(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for real timers")
	}

	control := admission.New(func() int { return 0 }, slog.New(slog.DiscardHandler))
	control.Bodies.PerCaller = 0
	f := newFixture(t, func(_ *Config, d *Deps) { d.Admission = control })

	response := beginUpload(t, f)
	testwait.Until(t, "the upload has its room", func() bool { return !isEmptyGate(t, &control.Bodies) })

	if _, err := control.Bodies.Enter(t.Context(), admission.Caller{Address: "other"}, control.Bodies.Size, testwait.Timeout); err != nil {
		t.Fatalf("the caller that waits gets no room: %v", err)
	}

	res, err := http.ReadResponse(response, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusTooManyRequests || res.Header.Get("Retry-After") == "" {
		t.Errorf("the idle upload gets %s with the headers %v, want 429 with Retry-After", res.Status, res.Header)
	}
}

// lateBody fails as a connection does at its deadline.
type lateBody struct{ endRequest context.CancelFunc }

func (b lateBody) Read([]byte) (int, error) {
	b.endRequest()
	return 0, os.ErrDeadlineExceeded
}

func TestALateBodyIsNotTakenForAClientThatHasGone(t *testing.T) {
	f, _ := newGatedAgent(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	w := httptest.NewRecorder()
	f.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "PUT", "http://localhost/v1/kv/a", lateBody{cancel}))
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "within 30s") {
		t.Errorf("%d %s, want 400 with the time limit", w.Code, w.Body)
	}
}

// pausedLeader commits each write only after five seconds.
type pausedLeader struct{ Consensus }

func (p pausedLeader) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	time.Sleep(5 * time.Second)
	return p.Consensus.Apply(ctx, c)
}

// slowDisk stores each registration only after five seconds.
type slowDisk struct{ fakeAgent }

func (*slowDisk) Register(by *command.Requester, _ catalog.ServiceDefinition, _ bool) error {
	time.Sleep(5 * time.Second)
	by.Stored()
	return nil
}

func TestRequestsCountWithTheirRealSize(t *testing.T) {
	const register = "/v1/agent/service/register"
	verboseCheck := fmt.Sprintf(`{"TTL": "1m", "Notes": %q}`, strings.Repeat("x", 800))

	for _, tt := range []struct {
		name, path, body string
		protocol         int
		announced        bool // the request states its length
		requests         int
		refused          int
	}{
		{"registrations of 3.5 kB", register, serviceWithChecks("web", 4, verboseCheck), 1, true, 300, 0},
		{"registrations with 120 checks", register, serviceWithChecks("web", 120, `{"TTL": "1m"}`), 1, true, 100, 0},
		{"40 kB in chunks", "/v1/kv/a", strings.Repeat("x", 40_000), 1, false, 90, 0},
		{"10 kB without a length over HTTP/2", "/v1/kv/a", strings.Repeat("x", 10_000), 2, false, 300, 0},
		{"such bodies beyond the caller's share", "/v1/kv/a", strings.Repeat("x", 30<<10), 2, false, 1700, 1700 - 48<<10/30},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, func(c *Config, d *Deps) {
					withoutNetwork(c, d)
					d.Admission = admission.New(func() int { return 0 }, slog.New(slog.DiscardHandler))
					d.Consensus = pausedLeader{d.Consensus}
					d.Registrations = new(slowDisk)
				})

				var refused atomic.Int32
				var programs sync.WaitGroup
				for range tt.requests {
					programs.Go(func() {
						w, r := httptest.NewRecorder(), newPut(tt.path, tt.body)
						r.ProtoMajor = tt.protocol
						if !tt.announced {
							r.ContentLength = -1
						}

						began := time.Now()
						f.ServeHTTP(w, r)
						if w.Code == http.StatusTooManyRequests {
							refused.Add(1)
						} else if took := time.Since(began); w.Code != http.StatusOK || took > 5*time.Second {
							t.Errorf("%d %.100s after %v, want 200 without a wait for room", w.Code, w.Body, took)
						}
					})
					synctest.Wait()
				}
				programs.Wait()

				if got := int(refused.Load()); got != tt.refused {
					t.Errorf("%d of %d requests are refused, want %d", got, tt.requests, tt.refused)
				}
			})
		})
	}
}

func TestABodyWithoutALengthArrivesWhole(t *testing.T) {
	for _, protocol := range []int{1, 2} {
		for size, want := range map[int]int{16<<10 + 1: 200, 40<<10 + 1: 200, 100_000: 200, 512 << 10: 200, 512<<10 + 1: 413} {
			f, control := newGatedAgent(t)
			value := strings.Repeat("0123456789", size/10+1)[:size]

			w, r := httptest.NewRecorder(), newPut("/v1/kv/a", value)
			r.ProtoMajor = protocol
			r.ContentLength = -1
			f.ServeHTTP(w, r)

			if w.Code != want || (want == 200 && f.get("/v1/kv/a?raw") != value) {
				t.Errorf("HTTP/%d, %d bytes: status %d, want %d and the same value", protocol, size, w.Code, want)
			}
			if !isEmptyGate(t, &control.Bodies) || !isEmptyGate(t, &control.ReadAhead) {
				t.Errorf("HTTP/%d, %d bytes: the request keeps its room", protocol, size)
			}
		}
	}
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
