package calls

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"
)

// ErrDeclined means that a request has not run, and must be sent by HTTP. It is too large, or the server is busy or
// is closing.
var ErrDeclined = errors.New("the request cannot be sent as a short call")

// Request is a whole HTTP request.
type Request struct {
	Method string
	Target string // the escaped path and the query
	Header http.Header
	Body   []byte // it may be read after the call has returned, so it must not change
}

// Response is a whole HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Client is the calling end of a connection. It is safe for concurrent use.
type Client struct {
	*conn

	mu       sync.Mutex
	last     uint64 // the number of the latest call
	lastUsed time.Time
	waiting  map[uint64]chan frame
}

// Upgrade asks the HTTP server on a new connection to switch to the protocol at a path. After an error the caller
// closes the connection. Otherwise it calls Run.
func Upgrade(raw net.Conn, path string) (*Client, error) {
	_ = raw.SetDeadline(time.Now().Add(pingAfter + pingTimeout))
	if _, err := io.WriteString(raw, "GET "+path+" HTTP/1.1\r\nHost: server\r\n"+upgradeFields); err != nil {
		return nil, err
	}
	// The server sends nothing after this response until it gets a frame.
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(raw, bufferBytes)), nil)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		return nil, ErrDeclined
	}
	c := newConn(context.Background(), raw, bufio.NewReaderSize(raw, bufferBytes))
	return &Client{conn: c, lastUsed: time.Now(), waiting: map[uint64]chan frame{}}, nil
}

const upgradeFields = "Connection: Upgrade\r\nUpgrade: " + Protocol + "\r\n\r\n"

// Run carries calls until the connection fails, is closed, or has had no call for the time idle. It then closes the
// connection.
func (c *Client) Run(idle time.Duration) {
	var writer sync.WaitGroup
	writer.Go(c.writeLoop)
	c.fail(c.readLoop(idle))
	writer.Wait()
}

func (c *Client) readLoop(idle time.Duration) error {
	for {
		_ = c.raw.SetReadDeadline(time.Now().Add(pingAfter))
		_, err := c.in.Peek(1)
		switch {
		case err == nil:
		case !errors.Is(err, os.ErrDeadlineExceeded), c.endIfIdle(idle):
			return err
		default:
			c.offer(frame{kind: kindPing})
		}
		_ = c.raw.SetReadDeadline(time.Now().Add(pingTimeout))
		f, err := c.read(maxResponseBytes)
		if err != nil {
			return err
		}
		if answer := c.forget(f.call); answer != nil {
			answer <- f
		}
	}
}

// endIfIdle declines further calls, unless one is recent or in progress.
func (c *Client) endIfIdle(idle time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) > 0 || time.Since(c.lastUsed) < idle {
		return false
	}
	c.cancel(net.ErrClosed)
	return true
}

// Do makes a call. With an error, sent reports whether the server may have run it.
func (c *Client) Do(ctx context.Context, req Request) (_ Response, sent bool, _ error) {
	if err := ctx.Err(); err != nil {
		return Response{}, false, err
	}
	head, err := encodeHead(req.Header, req.Method, req.Target)
	if err != nil || len(head)+len(req.Body) > MaxRequestBytes {
		return Response{}, false, ErrDeclined
	}
	c.active.Add(1)
	defer c.active.Add(-1)
	call, answer := c.begin()
	defer c.forget(call)
	if c.ctx.Err() != nil {
		return Response{}, false, ErrDeclined
	}
	if err := c.send(ctx, frame{kindRequest, call, head, req.Body}); err != nil {
		return Response{}, false, err
	}
	select {
	case f := <-answer:
		return responseOf(f)
	case <-ctx.Done():
		c.offer(frame{kind: kindCancel, call: call}) // otherwise the handler ends at its own timeout
		return Response{}, true, ctx.Err()
	case <-c.ctx.Done():
		if len(answer) > 0 { // a server that closes answers first
			return responseOf(<-answer)
		}
		return Response{}, true, fmt.Errorf("connection lost: %w", context.Cause(c.ctx))
	}
}

// begin returns the number of a new call, and the channel that gets its answer.
func (c *Client) begin() (uint64, chan frame) {
	answer := make(chan frame, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	c.lastUsed = time.Now()
	c.waiting[c.last] = answer
	return c.last, answer
}

// forget removes a call. It returns its channel, or nil if nobody waits.
func (c *Client) forget(call uint64) chan frame {
	c.mu.Lock()
	defer c.mu.Unlock()
	answer := c.waiting[call]
	delete(c.waiting, call)
	return answer
}

func responseOf(f frame) (_ Response, sent bool, _ error) {
	if f.kind == kindDeclined {
		return Response{}, false, ErrDeclined
	}
	first, header, err := decodeHead(f.head, 1)
	if err != nil {
		return Response{}, true, err
	}
	status, err := strconv.Atoi(first[0])
	if err != nil || status < 200 || status > 599 {
		return Response{}, true, errHead
	}
	return Response{status, header, f.body}, true, nil
}
