package calls

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Server is the handler for the request of [Upgrade]. All fields are required.
type Server struct {
	// Accepts reports whether a request has a short response. Other requests are declined.
	Accepts func(*http.Request) bool
	// Handler serves the calls. They have the remote address and the context's values of their connection.
	Handler http.Handler
	// Closing ends when the server stops. Calls in progress then get the time Drain, and new ones are declined.
	Closing context.Context
	Drain   time.Duration
	Logger  *slog.Logger
}

// ServeHTTP takes a connection over. It returns when that and all its calls have ended.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != Protocol {
		http.Error(w, "only with Upgrade: "+Protocol, http.StatusUpgradeRequired)
		return
	}
	raw, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c := &serverConn{
		Server: s, conn: newConn(r.Context(), raw, buffered.Reader), remote: r.RemoteAddr,
		jobs: make(chan job), running: map[uint64]context.CancelFunc{},
	}
	_ = raw.SetWriteDeadline(time.Now().Add(stallTimeout))
	if _, err := io.WriteString(raw, "HTTP/1.1 101 Switching Protocols\r\n"+upgradeFields); err != nil {
		c.fail(err)
		return
	}
	defer context.AfterFunc(s.Closing, c.drain)()
	c.goroutines.Go(c.writeLoop)
	c.fail(c.readLoop())
	close(c.jobs)
	c.goroutines.Wait()
}

// serverConn is the serving end of a connection.
type serverConn struct {
	*Server
	*conn
	remote     string
	jobs       chan job     // to an idle worker
	idle       atomic.Int64 // workers
	goroutines sync.WaitGroup
	unanswered sync.WaitGroup

	mu       sync.Mutex
	draining bool
	running  map[uint64]context.CancelFunc
}

// job is a call that has begun.
type job struct {
	ctx     context.Context
	request frame
}

// maxIdleWorkers is how many goroutines of a connection wait for calls. A new one would have to grow its stack first.
const maxIdleWorkers = 64

func (c *serverConn) readLoop() error {
	for {
		_ = c.raw.SetReadDeadline(time.Now().Add(stallTimeout))
		f, err := c.read(MaxRequestBytes)
		if err != nil {
			return err
		}
		switch f.kind {
		case kindRequest:
			c.start(f)
		case kindCancel:
			c.cancelCall(f.call)
		case kindPing:
			c.offer(frame{kind: kindPing}) // any other frame also proves that this server lives
		default:
			return fmt.Errorf("unexpected frame of kind %d", f.kind)
		}
	}
}

// start gives a request to a worker, or declines it.
func (c *serverConn) start(request frame) {
	ctx, ok := c.begin(request.call)
	if !ok {
		_ = c.send(c.ctx, frame{kind: kindDeclined, call: request.call}) // the next read fails too
		return
	}
	j := job{ctx, request}
	select {
	case c.jobs <- j:
	default:
		c.goroutines.Go(func() { c.work(j) })
	}
}

// work runs a job, and then those that arrive while it is idle.
func (c *serverConn) work(j job) {
	for more := true; more; {
		_ = c.send(c.ctx, c.answer(j))                          // fails only if the client is gone
		_ = c.raw.SetReadDeadline(time.Now().Add(stallTimeout)) // a client that gets answers sends no pings
		c.end(j.request.call)
		if c.idle.Load() >= maxIdleWorkers {
			return
		}
		c.idle.Add(1)
		j, more = <-c.jobs
		c.idle.Add(-1)
	}
}

// begin returns the context of a new call, unless it must be declined.
func (c *serverConn) begin(call uint64) (ctx context.Context, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.draining || len(c.running) >= maxCalls || c.running[call] != nil {
		return nil, false
	}
	ctx, c.running[call] = context.WithCancel(c.ctx)
	c.unanswered.Add(1)
	c.active.Add(1)
	return ctx, true
}

func (c *serverConn) cancelCall(call uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cancel := c.running[call]; cancel != nil {
		cancel()
	}
}

func (c *serverConn) end(call uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running[call]()
	delete(c.running, call)
	c.active.Add(-1)
	c.unanswered.Done()
}

// drain ends the connection when its calls are answered, or their time is over.
func (c *serverConn) drain() {
	c.mu.Lock()
	c.draining = true
	c.mu.Unlock()
	defer time.AfterFunc(c.Drain, func() { c.fail(net.ErrClosed) }).Stop()
	c.unanswered.Wait()
	_ = c.send(c.ctx, frame{})
	<-c.ctx.Done()
}

// answer runs the handler. If that panics, the status is 500.
func (c *serverConn) answer(j job) (response frame) {
	r, err := c.requestOf(j)
	if err != nil || !c.Accepts(r) {
		return frame{kind: kindDeclined, call: j.request.call}
	}
	failure := frame{kind: kindResponse, call: j.request.call, head: []byte("500\n")}
	defer func() {
		if p := recover(); p != nil {
			response = failure
			if p != http.ErrAbortHandler {
				c.Logger.Error("rpc handler panicked", "panic", p, "stack", string(debug.Stack()))
			}
		}
	}()
	w := &recorder{header: http.Header{}}
	c.Handler.ServeHTTP(w, r)
	head, err := encodeHead(w.header, strconv.Itoa(cmp.Or(w.status, http.StatusOK)))
	if err != nil {
		return failure
	}
	return frame{kindResponse, j.request.call, head, w.body}
}

func (c *serverConn) requestOf(j job) (*http.Request, error) {
	first, header, err := decodeHead(j.request.head, 2)
	if err != nil {
		return nil, err
	}
	r := http.Request{
		Method: first[0], RequestURI: first[1], Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: header, Body: http.NoBody, ContentLength: int64(len(j.request.body)), RemoteAddr: c.remote,
	}
	if r.ContentLength > 0 {
		r.Body = io.NopCloser(bytes.NewReader(j.request.body))
	}
	r.URL, err = url.ParseRequestURI(r.RequestURI)
	return r.WithContext(j.ctx), err
}

// recorder is an http.ResponseWriter that keeps the response in memory.
type recorder struct {
	status int
	header http.Header
	body   []byte
}

func (w *recorder) Header() http.Header    { return w.header }
func (w *recorder) WriteHeader(status int) { w.status = cmp.Or(w.status, status) }

func (w *recorder) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.body = append(w.body, b...)
	return len(b), nil
}

// Bodies in memory meet every deadline. Without these methods, http.ResponseController builds an error for each call.

func (w *recorder) SetReadDeadline(time.Time) error  { return nil }
func (w *recorder) SetWriteDeadline(time.Time) error { return nil }
