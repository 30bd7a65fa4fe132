package calls

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/contrib/testkit/memnet"
)

const (
	testIdle  = 15 * time.Second
	testDrain = 3 * time.Second
)

// pair is a client and its server. The server echoes a request after the time in ?takes.
type pair struct {
	*Client
	t        *testing.T
	stop     context.CancelFunc // makes the server close
	canceled chan struct{}      // gets a value for each handler whose context ends
}

func withPair(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		network := memnet.New(1).AddHost(netip.MustParseAddr("192.0.2.1")).Start()
		ln, err := network.Listen("tcp", "127.0.0.1:0")
		must(err)
		closing, stop := context.WithCancel(t.Context())
		p := &pair{t: t, stop: stop, canceled: make(chan struct{}, maxCalls)}
		server := &http.Server{Handler: &Server{
			Accepts: func(r *http.Request) bool { return r.URL.Path != "/long" },
			Handler: http.HandlerFunc(p.echo), Closing: closing, Drain: testDrain, Logger: slog.New(slog.DiscardHandler),
		}}
		go server.Serve(ln)
		defer server.Close()
		raw, err := network.Dial(t.Context(), &net.Dialer{}, "tcp", ln.Addr().String())
		must(err)
		defer raw.Close()
		p.Client, err = Upgrade(raw, "/")
		must(err)
		go p.Run(testIdle)
		test(t, p)
	})
}

func (p *pair) echo(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/panic" {
		io.WriteString(w, "a part")
		panic("the fault of this test")
	}
	takes, _ := time.ParseDuration(r.URL.Query().Get("takes"))
	select {
	case <-time.After(takes):
	case <-r.Context().Done():
		p.canceled <- struct{}{}
		panic(http.ErrAbortHandler)
	}
	w.Header()["Echo"] = append(r.Header["Echo"], r.Method, r.URL.Path)
	w.WriteHeader(http.StatusAccepted)
	io.Copy(w, r.Body)
}

// expect checks the outcome of a call: a status, "declined", "unknown" or "unsent".
func (p *pair) expect(ctx context.Context, req Request, want string) {
	p.t.Helper()
	resp, sent, err := p.Do(ctx, req)
	got := "unsent"
	switch {
	case err == nil:
		got = fmt.Sprint(resp.Status)
	case sent:
		got = "unknown"
	case errors.Is(err, ErrDeclined):
		got = "declined"
	}
	if got != want {
		p.t.Errorf("%q: %s (%v), want %s", req.Target, got, err, want)
	}
}

func get(target string) Request { return Request{Method: http.MethodGet, Target: target} }

func TestEachCallGetsItsResponse(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		var callers sync.WaitGroup
		for i := range maxCalls {
			callers.Go(func() {
				body := bytes.Repeat([]byte{byte(i)}, i*20)
				target := fmt.Sprintf("/a%%20//b?takes=%ds", 60-i%50)
				got, _, err := p.Do(t.Context(), Request{"PUT", target, http.Header{"Echo": {"", "ü"}}, body})
				want := Response{http.StatusAccepted, http.Header{"Echo": {"", "ü", "PUT", "/a //b"}}, body}
				if !reflect.DeepEqual(got, want) {
					t.Errorf("call %d: %d %v, %d bytes, %v", i, got.Status, got.Header, len(got.Body), err)
				}
			})
		}
		time.Sleep(time.Second)
		p.expect(t.Context(), get("/one-too-many"), "declined")
		callers.Wait()
	})
}

func TestBadCallsLeaveTheConnectionOpen(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		for _, req := range []Request{
			get("/long"), get("no path"), get("/%zz"),
			{Target: "/large", Body: make([]byte, MaxRequestBytes)},
			{Target: "/line-feeds", Header: http.Header{"A": {"a\nB\nb"}}},
			{Target: "/escape", Header: http.Header{"A": {"\x1b"}}},
		} {
			p.expect(t.Context(), req, "declined")
		}
		p.expect(t.Context(), get("/panic"), "500")
		p.expect(t.Context(), get("/"), "202")
	})
}

func TestCancel(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		p.expect(ctx, get("/?takes=1h"), "unknown")
		<-p.canceled
		p.expect(ctx, get("/"), "unsent")
		p.expect(t.Context(), get("/"), "202")
	})
}

func TestServerDrains(t *testing.T) {
	for target, want := range map[string]string{"/?takes=3s": "202", "/?takes=5s": "unknown"} {
		withPair(t, func(t *testing.T, p *pair) {
			time.AfterFunc(time.Second, p.stop)
			time.AfterFunc(2*time.Second, func() { p.expect(t.Context(), get("/late"), "declined") })
			p.expect(t.Context(), get(target), want)
			synctest.Wait()
			if p.ctx.Err() == nil {
				t.Error("the connection is still open")
			}
		})
	}
}

func TestIdleConnectionEnds(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		time.Sleep(testIdle - time.Second)
		p.expect(t.Context(), get("/"), "202")
		time.Sleep(testIdle + pingAfter)
		p.expect(t.Context(), get("/"), "declined")
	})
}

func TestSilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			http.ReadRequest(bufio.NewReader(far))
			io.WriteString(far, "HTTP/1.1 101 Switching Protocols\r\n"+upgradeFields)
		}()
		client, err := Upgrade(near, "/")
		if err != nil {
			t.Fatal(err)
		}
		go client.Run(testIdle)
		began := time.Now()
		(&pair{Client: client, t: t}).expect(t.Context(), get("/"), "unknown")
		if took := time.Since(began); took != pingAfter+pingTimeout {
			t.Errorf("noticed after %v", took)
		}
	})
}

// Whatever a peer sends, a frame that is read is within the limit, and its head survives another encoding.
func FuzzFrame(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x0e\x00\x00\x00\x01GET\n/\nA\nb\nA\nc\nx"))
	f.Add(bytes.Repeat([]byte{0xff}, prefixBytes))
	f.Add(make([]byte, prefixBytes))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := (&conn{in: bufio.NewReader(bytes.NewReader(data))}).read(100)
		if err != nil {
			return
		}
		if len(got.head)+len(got.body) > 100 || !bytes.HasPrefix(data, got.appendPrefix(nil)) {
			t.Fatalf("read %+v", got)
		}
		first, header, err := decodeHead(got.head, 2)
		if err != nil {
			return
		}
		head, _ := encodeHead(header, first...)
		if _, again, err := decodeHead(head, 2); !reflect.DeepEqual(again, header) {
			t.Errorf("%q became %q: %v", header, again, err)
		}
	})
}
