package probes

import (
	"context"
	"io"

	"muster/catalog"
)

// openTCP prepares a check that connects, with TLS if configured, sends def.Send, waits for def.Expect, and closes.
func openTCP(def *catalog.CheckDefinition, policy egressPolicy) (probe, func()) {
	expect := compilePattern(def.Expect)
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
			return Result{catalog.Passing, what + ": Success"}
		}
		output, err := readUntil(conn, expect)
		if err != nil {
			res := errorResult(ctx, what, err)
			res.Output = withOutput(res.Output+".", output)
			return res
		}
		return Result{catalog.Passing, withOutput(what+": Success", output)}
	}, func() {}
}
