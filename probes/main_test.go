package probes

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

const (
	shortTimeout = 50 * time.Millisecond // for probes that get no response and must time out
	longTimeout  = testwait.Timeout      // for probes that must not time out
)

func TestMain(m *testing.M) {
	testenv.Clear()

	// Resolve only from the hosts file, so that tests neither query nor wait for the machine's name servers.
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("no name server in tests")
	}}
	goleak.VerifyTestMain(m)
}

// slow marks a test that mostly waits for real time to pass.
func slow(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for real time")
	}
	t.Parallel()
}

// report is one call of Config.Report.
type report struct {
	id        string
	status    catalog.Status
	output    string
	seen      time.Time
	condition catalog.Condition
	cause     catalog.LateCause
}

// recorder records reports, and returns err for each.
type recorder struct {
	mu      sync.Mutex
	reports []report
	err     error
}

func (o *recorder) report(id string, res health.Result) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reports = append(o.reports, report{id, res.Status, res.Output, res.Seen, res.Condition, res.LateCause})
	return o.err
}

func (o *recorder) setErr(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.err = err
}

// take returns the reports since the last call.
func (o *recorder) take() []report {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := o.reports
	o.reports = nil
	return out
}

// statuses is like take, but returns only the statuses, as in "passing critical".
func (o *recorder) statuses() string {
	var out string
	for i, s := range o.take() {
		if i > 0 {
			out += " "
		}
		out += string(s.status)
	}
	return out
}

// newRunner returns a Runner that is closed when the test ends. state may be nil.
func newRunner(t *testing.T, o *recorder, st *state.State, change func(*Config)) *Runner {
	t.Helper()
	if st == nil {
		st = state.New()
	}
	cfg := Config{
		Report: o.report, State: st, Node: "n1",
		Logger:  slog.New(slog.DiscardHandler),
		Metrics: metrics.New(metrics.Build{}).Checks,
	}
	if change != nil {
		change(&cfg)
	}
	r := New(cfg)
	t.Cleanup(r.Close)
	return r
}

// stubProbe makes p the probe of all TCP checks.
func (r *Runner) stubProbe(p probe) {
	r.kinds[catalog.KindTCP] = periodic(10*time.Second, stateless(p))
}

// tcpCheck returns a definition for use with stubProbe.
func tcpCheck(id string, interval time.Duration) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, Name: id, TCP: "127.0.0.1:1", Interval: interval}
}

// advance moves the synctest clock forward and waits for the work that is due.
func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// runProbe runs one probe with a timeout, as the schedule does.
func runProbe(t *testing.T, open opener, def catalog.CheckDefinition, timeout time.Duration) Result {
	t.Helper()
	run, done := open(&def, nil)
	defer done()
	ctx, cancel := context.WithTimeoutCause(t.Context(), timeout, fmt.Errorf("no answer within %v", timeout))
	defer cancel()
	res := run(ctx, &def)
	if timeout == longTimeout && ctx.Err() != nil {
		t.Errorf("the probe ran until its timeout: %+v", res)
	}
	return res
}

// timeOutAfter returns the result of a probe that times out after it got far enough to have progress in its output.
// It doubles the timeout until that happens, so the outcome does not depend on the speed of the machine.
func timeOutAfter(t *testing.T, progress string, open opener, def catalog.CheckDefinition) Result {
	t.Helper()
	for timeout := shortTimeout; ; timeout *= 2 {
		res := runProbe(t, open, def, timeout)
		if strings.Contains(res.Output, progress) || timeout > longTimeout {
			res.Output = strings.Replace(res.Output, "within "+timeout.String(), "within TIMEOUT", 1)
			return res
		}
	}
}

// serveHTTP starts a web server that does not log failed handshakes.
func serveHTTP(t *testing.T, tls bool, h http.HandlerFunc) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	if tls {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s
}

// listen starts a listener that passes each connection to serve, and returns its address. With a nil serve it never
// accepts: the kernel completes the TCP handshake, and nothing answers.
func listen(t *testing.T, serve func(*net.TCPConn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	if serve != nil {
		wg.Go(func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				wg.Go(func() {
					defer c.Close()
					serve(c.(*net.TCPConn))
				})
			}
		})
	}
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	return l.Addr().String()
}

// reset ends a connection with RST instead of FIN.
func reset(c *net.TCPConn) {
	c.SetLinger(0)
	c.Close()
}

// answers returns a handler that reads a request and writes text.
func answers(text string) func(*net.TCPConn) {
	return func(c *net.TCPConn) {
		c.Read(make([]byte, 64<<10))
		io.WriteString(c, text)
	}
}

// closedPort returns a TCP address that refuses connections. The client's end of a connection reserves it for the test.
// A socket that is only bound would do on Linux, but macOS lets connections to it time out.
func closedPort(t *testing.T) string {
	t.Helper()
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = peer.Close() })

	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}} // a bound port is not shared
	holder, err := dialer.Dial("tcp", peer.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = holder.Close() })

	return holder.LocalAddr().String()
}

// bindTCP returns a socket that is bound to a loopback port until the test ends.
func bindTCP(t *testing.T) (fd int, address string) {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	syscall.CloseOnExec(fd)
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	sa, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return fd, fmt.Sprintf("127.0.0.1:%d", sa.(*syscall.SockaddrInet4).Port)
}

// caFileOf returns a PEM file with a server's self-signed certificate.
func caFileOf(t *testing.T, s *httptest.Server) string {
	t.Helper()
	return pemFile(t, "CERTIFICATE", s.Certificate().Raw)
}

// keyFileOf returns a PEM file with a server's private key.
func keyFileOf(t *testing.T, s *httptest.Server) string {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return pemFile(t, "PRIVATE KEY", der)
}

func pemFile(t *testing.T, kind string, der []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "pem")
	if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
