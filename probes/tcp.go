package probes

import (
	"context"
	"fmt"
	"io"
	"regexp"

	"muster/catalog"
)

// openTCP prepares a check that connects, with TLS if configured, sends def.Send, waits for def.Expect, and closes.
func openTCP(def *catalog.CheckDefinition, policy *egress) (probe, func()) {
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

// readUntil reads until the data matches pattern, up to MaxCheckOutput bytes. Without a match, the error gives the
// reason.
func readUntil(r io.Reader, pattern *regexp.Regexp) (got []byte, err error) {
	buf := make([]byte, catalog.MaxCheckOutput)
	for n := 0; ; {
		more, err := r.Read(buf[n:])
		n += more
		switch {
		case pattern.Match(buf[:n]):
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

// compilePattern compiles a regular expression of a validated definition. It returns nil for an empty one.
func compilePattern(text string) *regexp.Regexp {
	if text == "" {
		return nil
	}
	return regexp.MustCompile(text)
}
