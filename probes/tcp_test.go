package probes

import (
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/catalog"
)

func TestTCP(t *testing.T) {
	open := listen(t, func(c *net.TCPConn) { c.Read(make([]byte, 1)) })
	_, port, _ := net.SplitHostPort(open)
	secure := strings.TrimPrefix(serveHTTP(t, true, nil).URL, "https://")
	for _, c := range []struct {
		name    string
		def     catalog.CheckDefinition
		timeout time.Duration
		status  catalog.Status
		want    string // part of the output
	}{
		{"open", catalog.CheckDefinition{TCP: open}, longTimeout, catalog.Passing, "TCP connect " + open + ": Success"},
		{"host name", catalog.CheckDefinition{TCP: "localhost:" + port}, longTimeout, catalog.Passing, "Success"},
		{"nobody listens", catalog.CheckDefinition{TCP: closedPort(t)}, longTimeout, catalog.Critical, "refused"},
		{"no such host", catalog.CheckDefinition{TCP: "no-such-host.invalid:80"}, longTimeout, catalog.Critical, "no-such-host.invalid"},
		{"TLS, not verified", catalog.CheckDefinition{TCP: secure, TCPUseTLS: true, TLSSkipVerify: true}, longTimeout, catalog.Passing, "TCP+TLS connect"},
		{"TLS, certificate nobody trusts", catalog.CheckDefinition{TCP: secure, TCPUseTLS: true}, longTimeout, catalog.Critical, "certificate"},
		{"TLS to one that resets", catalog.CheckDefinition{TCP: listen(t, reset), TCPUseTLS: true}, longTimeout, catalog.Critical, ""},
		{"TLS to one that speaks something else", catalog.CheckDefinition{TCP: listen(t, answers("220 mail ESMTP\r\n")), TCPUseTLS: true}, longTimeout, catalog.Critical, "TLS"},
		{"TLS never answered", catalog.CheckDefinition{TCP: listen(t, nil), TCPUseTLS: true}, shortTimeout, catalog.Critical, "no answer within 50ms"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openTCP, c.def, c.timeout)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
}

func TestTCPExpect(t *testing.T) {
	echo := listen(t, func(c *net.TCPConn) { io.Copy(c, c) })
	ssh := listen(t, func(c *net.TCPConn) { io.WriteString(c, "SSH-2.0-x\r\n"); c.Read(make([]byte, 1)) })
	for _, c := range []struct {
		name    string
		def     catalog.CheckDefinition
		timeout time.Duration
		status  catalog.Status
		want    string // part of the output
	}{
		{"banner", catalog.CheckDefinition{TCP: ssh, Expect: "^SSH-2"}, longTimeout, catalog.Passing, ": Success Output: SSH-2.0-x"},
		{"answer", catalog.CheckDefinition{TCP: echo, Send: "PING\n", Expect: "(?i)ping"}, longTimeout, catalog.Passing, "Output: PING"},
		{"sent, none expected", catalog.CheckDefinition{TCP: echo, Send: "PING\n"}, longTimeout, catalog.Passing, "Success"},
		{"silence", catalog.CheckDefinition{TCP: listen(t, nil), Expect: "a"}, shortTimeout, catalog.Critical, "no answer within 50ms"},
		{"closed without an answer", catalog.CheckDefinition{TCP: listen(t, func(*net.TCPConn) {}), Expect: "a"}, longTimeout, catalog.Critical, "closed without an answer"},
		{"reset", catalog.CheckDefinition{TCP: listen(t, reset), Expect: "a"}, longTimeout, catalog.Critical, ""},
		{"in pieces", catalog.CheckDefinition{TCP: listen(t, func(c *net.TCPConn) {
			c.SetNoDelay(true)
			for _, b := range []byte("220 mail") {
				c.Write([]byte{b})
			}
			c.Read(make([]byte, 1))
		}), Expect: "^220 mail$"}, longTimeout, catalog.Passing, "220 mail"},
		{"endless", catalog.CheckDefinition{TCP: listen(t, func(c *net.TCPConn) {
			for _, err := io.WriteString(c, "x"); err == nil; {
				_, err = io.WriteString(c, strings.Repeat("x", 1000))
			}
		}), Expect: "y"}, longTimeout, catalog.Critical, `the first 4096 bytes do not match "y"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openTCP, c.def, c.timeout)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
	t.Run("another answer, then silence", func(t *testing.T) {
		res := timeOutAfter(t, "SSH", openTCP, catalog.CheckDefinition{TCP: ssh, Expect: "^220"})
		if res.Status != catalog.Critical || !strings.Contains(res.Output, "no answer within TIMEOUT. Output: SSH-2.0-x") {
			t.Errorf("got %s %q", res.Status, res.Output)
		}
	})
}

// TestTCPHalfOpen probes a listener with a full backlog. The kernel drops the handshake, as if the host were down.
func TestTCPHalfOpen(t *testing.T) {
	fd, addr := bindTCP(t)
	if err := syscall.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	// Dial with a timeout only once the backlog holds a connection, so that a slow machine is not taken for a full one.
	first, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	for range 64 {
		c, err := net.DialTimeout("tcp", addr, shortTimeout)
		if err != nil {
			res := runProbe(t, openTCP, catalog.CheckDefinition{TCP: addr}, shortTimeout)
			if res.Status != catalog.Critical {
				t.Errorf("got %s %q, want critical", res.Status, res.Output)
			}
			return
		}
		defer c.Close()
	}
	t.Skip("THIS KERNEL NEVER FILLS A LISTENER'S QUEUE: half-open connections are not tested")
}

func TestTCPCheckOfATag(t *testing.T) {
	def := catalog.CheckDefinition{ID: catalog.TagCheckID("db", "primary"), Expect: "role:master", Interval: catalog.MinInterval}
	if got := timeoutOf(&def, 10*time.Second); got != 10*time.Second {
		t.Errorf("the timeout is %v", got)
	}
	says := func(after time.Duration, text string) string {
		return listen(t, func(c *net.TCPConn) {
			time.Sleep(after)
			io.WriteString(c, text)
			c.Read(make([]byte, 1))
		})
	}
	for _, c := range []struct {
		target string
		reply  catalog.Status
		want   string // part of the output
	}{
		{says(2*def.Interval, "role:master"), catalog.Passing, "Success"},
		{says(0, "role:slave"), catalog.Critical, "no more came"},
		{closedPort(t), "", "refused"},
		{listen(t, func(*net.TCPConn) {}), "", "closed without an answer"},
	} {
		def.TCP = c.target
		if res := runProbe(t, openTCP, def, longTimeout); res.reply() != c.reply || !strings.Contains(res.Output, c.want) {
			t.Errorf("got %+v, want the reply %q, saying %q", res, c.reply, c.want)
		}
	}
}
