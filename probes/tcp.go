package probes

import (
	"context"
	"fmt"
	"io"
	"time"

	"muster/catalog"
)

// openTCP prepares a check that connects, with TLS if configured, sends def.Send, waits for def.Expect, and closes.
func openTCP(def *catalog.CheckDefinition, policy *egress) (probe, func()) {
	expect := catalog.NewPattern(def.Expect)
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		what := "TCP connect " + def.TCP
		if def.TCPUseTLS {
			what = "TCP+TLS connect " + def.TCP
		}
		conn, err := dial(ctx, def, policy, def.TCP, def.TCPUseTLS)
		if err != nil {
			return errorResult(ctx, what, err)
		}
		defer conn.Close() // a close error says nothing about the target
		defer interruptOnCancel(ctx, conn)()
		if def.Send != "" {
			if _, err := io.WriteString(conn, def.Send); err != nil {
				return errorResult(ctx, what+": send", err)
			}
		}
		if expect == nil {
			return Result{Status: catalog.Passing, Output: what + ": Success"}
		}
		var reply io.Reader = conn
		if catalog.IsTagCheck(def.ID) && def.Timeout == 0 {
			reply = &briefReply{conn: conn, pause: max(def.Interval, catalog.MinInterval)}
		}
		output, err := readUntil(reply, expect)
		if err != nil {
			res := errorResult(ctx, what, err)
			res.Output = withOutput(res.Output+".", output)
			res.Unanswered = len(output) == 0
			return res
		}
		return Result{Status: catalog.Passing, Output: withOutput(what+": Success", output)}
	}, func() {}
}

// briefReply ends a reply that has begun and then pauses. So a target that denies a role and keeps the connection open
// does not keep its claim for the whole timeout.
type briefReply struct {
	conn  io.ReadCloser
	pause time.Duration
	begun bool
}

func (r *briefReply) Read(p []byte) (int, error) {
	if !r.begun {
		r.begun = true
		return r.conn.Read(p)
	}
	limit := time.AfterFunc(r.pause, func() { _ = r.conn.Close() }) // the probe's context owns the deadline
	n, err := r.conn.Read(p)
	if !limit.Stop() {
		err = fmt.Errorf("the answer does not match, and no more came within %v", r.pause)
	}
	return n, err
}

// readUntil reads until the data matches pattern, up to MaxCheckOutput bytes. Without a match, the error gives the
// reason.
func readUntil(r io.Reader, pattern *catalog.Pattern) (got []byte, err error) {
	buf := make([]byte, catalog.MaxCheckOutput)
	for n := 0; ; {
		more, err := r.Read(buf[n:])
		n += more
		switch {
		case pattern.Regexp().Match(buf[:n]):
			return buf[:n], nil
		case err == io.EOF:
			return buf[:n], fmt.Errorf("closed without an answer that matches %q", pattern)
		case err != nil:
			return buf[:n], err
		case n == len(buf):
			return buf, fmt.Errorf("the first %d bytes do not match %q", n, pattern)
		}
	}
}

// withOutput appends the target's response, if any, to text.
func withOutput(text string, output []byte) string {
	if len(output) == 0 {
		return text
	}
	return text + " Output: " + string(output)
}
