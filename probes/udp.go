package probes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"muster/catalog"
)

// openUDP prepares a check that sends one datagram. With def.Expect, only a matching reply passes. Without it, any
// reply passes, and so does silence until the timeout, because no ICMP port unreachable arrived.
func openUDP(def *catalog.CheckDefinition, policy *egress) (probe, func()) {
	expect := compilePattern(def.Expect)
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		what := "UDP " + def.UDP
		conn, err := policy.connect(ctx, policy.dialer(), "udp", def.UDP)
		if err != nil {
			return errorResult(ctx, what, err)
		}
		defer conn.Close()
		defer interruptOnCancel(ctx, conn)()
		if _, err := io.WriteString(conn, def.Send); err != nil {
			return errorResult(ctx, what+": send", err)
		}
		buf := make([]byte, catalog.MaxCheckOutput)
		n, err := conn.Read(buf)
		switch {
		case err == nil && expect != nil && !expect.Match(buf[:n]):
			return Result{catalog.Critical, withOutput(fmt.Sprintf("%s: the answer does not match %q.", what, expect), buf[:n])}
		case err == nil:
			return Result{catalog.Passing, withOutput(what+": Success", buf[:n])}
		case errors.Is(err, syscall.ECONNREFUSED):
			return Result{catalog.Critical, what + ": refused, nothing listens"}
		case expect == nil && errors.Is(err, os.ErrDeadlineExceeded) && errors.Is(ctx.Err(), context.DeadlineExceeded):
			return Result{catalog.Passing, what + ": not refused"}
		}
		return errorResult(ctx, what, err)
	}, func() {}
}
