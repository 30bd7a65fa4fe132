package probes

import (
	"context"
	"encoding/binary"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"muster/catalog"
)

// countingListener counts accepted connections.
type countingListener struct {
	net.Listener
	n atomic.Int64
}

func (l *countingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.n.Add(1)
	}
	return c, err
}

// serveGRPC starts a gRPC server. It has the health service h, unless h is nil.
func serveGRPC(t *testing.T, h healthpb.HealthServer, opts ...grpc.ServerOption) *countingListener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &countingListener{Listener: l}
	serveGRPCAt(t, c, h, opts...)
	return c
}

func serveGRPCAt(t *testing.T, l net.Listener, h healthpb.HealthServer, opts ...grpc.ServerOption) {
	s := grpc.NewServer(opts...)
	if h != nil {
		healthpb.RegisterHealthServer(s, h)
	}
	done := make(chan struct{})
	go func() { defer close(done); s.Serve(l) }()
	t.Cleanup(func() { s.Stop(); <-done })
}

// slowHealth never answers.
type slowHealth struct {
	healthpb.UnimplementedHealthServer
}

func (slowHealth) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestGRPC(t *testing.T) {
	h := health.NewServer()
	h.SetServingStatus("good", healthpb.HealthCheckResponse_SERVING)
	h.SetServingStatus("bad", healthpb.HealthCheckResponse_NOT_SERVING)
	l := serveGRPC(t, h)
	at := l.Addr().String()
	web := serveHTTP(t, true, nil)
	cfg := web.TLS.Clone()
	cfg.NextProtos = nil
	tl := serveGRPC(t, h, grpc.Creds(credentials.NewTLS(cfg)))
	secure := tl.Addr().String()
	mute := serveGRPC(t, nil)
	stuck := serveGRPC(t, slowHealth{})
	for _, c := range []struct {
		name    string
		def     catalog.CheckDefinition
		timeout time.Duration
		status  catalog.Status
		want    string
	}{
		{"server", catalog.CheckDefinition{GRPC: at}, longTimeout, catalog.Passing, "gRPC " + at + ": SERVING"},
		{"service", catalog.CheckDefinition{GRPC: at + "/good"}, longTimeout, catalog.Passing, "SERVING"},
		{"unhealthy service", catalog.CheckDefinition{GRPC: at + "/bad"}, longTimeout, catalog.Critical, "NOT_SERVING"},
		{"no such service", catalog.CheckDefinition{GRPC: at + "/none"}, longTimeout, catalog.Critical, "NotFound"},
		{"no health protocol", catalog.CheckDefinition{GRPC: mute.Addr().String()}, longTimeout, catalog.Critical, "Unimplemented"},
		{"slow", catalog.CheckDefinition{GRPC: stuck.Addr().String()}, shortTimeout, catalog.Critical, ""},
		{"never accepted", catalog.CheckDefinition{GRPC: listen(t, nil)}, shortTimeout, catalog.Critical, "no answer within 50ms"},
		{"nobody listens", catalog.CheckDefinition{GRPC: closedPort(t)}, longTimeout, catalog.Critical, "refused"},
		{"reset", catalog.CheckDefinition{GRPC: listen(t, reset)}, longTimeout, catalog.Critical, "Unavailable"},
		{"HTTP/1", catalog.CheckDefinition{GRPC: listen(t, answers("HTTP/1.1 400 Bad Request\r\n\r\n"))}, longTimeout, catalog.Critical, "Unavailable"},
		{"TLS, not verified", catalog.CheckDefinition{GRPC: secure + "/good", GRPCUseTLS: true, TLSSkipVerify: true}, longTimeout, catalog.Passing, "SERVING"},
		{"TLS of an authority in a file", catalog.CheckDefinition{GRPC: secure, GRPCUseTLS: true, TLSCAFile: caFileOf(t, web)}, longTimeout, catalog.Passing, "SERVING"},
		{"TLS that nobody trusts", catalog.CheckDefinition{GRPC: secure, GRPCUseTLS: true}, longTimeout, catalog.Critical, "certificate"},
		{"TLS, a file that is missing", catalog.CheckDefinition{GRPC: secure, GRPCUseTLS: true, TLSCAFile: "/none"}, longTimeout, catalog.Critical, "tls_ca_file"},
		{"plain to a TLS server", catalog.CheckDefinition{GRPC: secure}, longTimeout, catalog.Critical, "Unavailable"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openGRPC, c.def, c.timeout)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
}

func TestEveryGRPCProbeOpensAConnection(t *testing.T) {
	l := serveGRPC(t, health.NewServer())
	def := catalog.CheckDefinition{GRPC: l.Addr().String(), Interval: time.Second}
	run, done := openGRPC(&def, nil)
	defer done()
	for i := range int64(3) {
		if res := run(t.Context(), &def); res.Status != catalog.Passing || l.n.Load() != i+1 {
			t.Errorf("probe %d: %+v over connection %d", i+1, res, l.n.Load())
		}
	}
}

// TestGRPCMalformedResponses uses servers with correct HTTP/2 and broken gRPC.
func TestGRPCMalformedResponses(t *testing.T) {
	// A message starts with a compression flag and four length bytes.
	message := func(length uint32, body string) string {
		return string(binary.BigEndian.AppendUint32([]byte{0}, length)) + body
	}
	for _, c := range []struct {
		name, kind, body, status string // status is the trailer; empty: none
		want                     string
	}{
		{"well", "application/grpc", message(2, "\x08\x01"), "0", ""},
		{"a web page", "text/html", "<h1>hello</h1>", "", "text/html"},
		{"no message", "application/grpc", "", "0", "Internal"},
		{"no status", "application/grpc", message(2, "\x08\x01"), "", "Internal"},
		{"a message that is none", "application/grpc", message(3, "\xff\xff\xff"), "0", "Internal"},
		{"half a message", "application/grpc", message(100, "\x08\x01"), "0", "Internal"},
		{"a message of a gigabyte, so it says", "application/grpc", message(1<<30, "\x08\x01"), "0", "ResourceExhausted"},
		{"a message that is huge", "application/grpc", message(1<<20, strings.Repeat("\x00", 1<<20)), "0", "ResourceExhausted"},
		{"a status nobody knows", "application/grpc", message(2, "\x08\x7f"), "0", "127"},
		{"compressed, though nobody asked", "application/grpc", "\x01" + message(2, "\x08\x01")[1:], "0", "Internal"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", c.kind)
				if c.status != "" {
					w.Header().Set("Trailer", "Grpc-Status")
				}
				_, _ = io.WriteString(w, c.body) // the probe may disconnect
				if c.status != "" {
					w.Header().Set("Grpc-Status", c.status)
				}
			}))
			s.Config.ErrorLog = log.New(io.Discard, "", 0)
			s.EnableHTTP2 = true
			s.StartTLS()
			defer s.Close()
			def := catalog.CheckDefinition{GRPC: s.Listener.Addr().String(), GRPCUseTLS: true, TLSSkipVerify: true}
			res := runProbe(t, openGRPC, def, longTimeout)
			want := catalog.Critical
			if c.want == "" {
				want = catalog.Passing
			}
			if res.Status != want || !strings.Contains(res.Output, c.want) || len(res.Output) > catalog.MaxCheckOutput {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, want, c.want)
			}
		})
	}
}

// stalledHealth says at once that its own database has timed out.
type stalledHealth struct {
	healthpb.UnimplementedHealthServer
}

func (stalledHealth) Check(context.Context, *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	return nil, context.DeadlineExceeded
}

func TestGRPCErrorReplies(t *testing.T) {
	h := health.NewServer()
	h.SetServingStatus("bad", healthpb.HealthCheckResponse_NOT_SERVING)
	at := serveGRPC(t, h).Addr().String()

	for _, c := range []struct {
		name, id, target string
		timeout          time.Duration
		isReply          bool
	}{
		{"NOT_SERVING", "c", at + "/bad", longTimeout, true},
		{"an error of the server", "c", at + "/unknown", longTimeout, true},
		{"which denies no role", catalog.TagCheckID("db", "primary"), at + "/unknown", longTimeout, false},
		{"the server's own timeout", "c", serveGRPC(t, stalledHealth{}).Addr().String(), longTimeout, true},
		{"a closed port", "c", closedPort(t), longTimeout, false},
		{"a timeout", "c", serveGRPC(t, slowHealth{}).Addr().String(), shortTimeout, false},
	} {
		res := runProbe(t, openGRPC, catalog.CheckDefinition{ID: c.id, GRPC: c.target}, c.timeout)
		if res.Status != catalog.Critical || res.isErrorReply() != c.isReply {
			t.Errorf("%s: %+v, want a failure that is a reply: %t", c.name, res, c.isReply)
		}
	}
}
