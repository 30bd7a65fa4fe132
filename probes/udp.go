package probes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"muster/catalog"
)

// openUDP prepares a check that sends one datagram. With def.Expect, only a matching reply passes. Without it, any
// reply passes, and so does silence until the timeout, because no ICMP port unreachable arrived.
func openUDP(def *catalog.CheckDefinition, policy *egress) (probe, func()) {
	expect := catalog.NewPattern(def.Expect)
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		what := "UDP " + def.UDP
		conn, err := policy.connect(ctx, policy.dialer(), "udp", def.UDP)
		if err != nil {
			return errorResult(ctx, what, err)
		}
		defer conn.Close()
		defer interruptOnCancel(ctx, conn)()

		// If a local port is free, the kernel may pick it as the source port. The probe would then read its own datagram.
		if conn.LocalAddr().String() == conn.RemoteAddr().String() {
			return refusedUDP(what)
		}

		if _, err := io.WriteString(conn, def.Send); err != nil {
			return errorResult(ctx, what+": send", err)
		}
		buf := make([]byte, catalog.MaxCheckOutput)
		n, err := conn.Read(buf)
		switch {
		case err == nil && expect != nil && !expect.Regexp().Match(buf[:n]):
			return Result{Status: catalog.Critical, Output: withOutput(fmt.Sprintf("%s: the answer does not match %q.", what, expect), buf[:n])}
		case err == nil:
			return Result{Status: catalog.Passing, Output: withOutput(what+": Success", buf[:n])}
		case isRefusal(err):
			return refusedUDP(what)
		case expect == nil && errors.Is(err, os.ErrDeadlineExceeded) && errors.Is(ctx.Err(), context.DeadlineExceeded):
			return Result{Status: catalog.Passing, Output: what + ": not refused"}
		}
		return errorResult(ctx, what, err)
	}, func() {}
}

// refusedUDP returns the result for a port on which nothing listens.
func refusedUDP(what string) Result {
	return Result{Status: catalog.Critical, Output: what + ": refused, nothing listens", Unanswered: true, Refused: true}
}
