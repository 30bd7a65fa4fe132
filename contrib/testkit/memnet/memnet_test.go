package memnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// link is a connection from host a to host b.
type link struct {
	*Network
	b         *Host
	server    *Process
	near, far net.Conn
}

func cutAll(string, netip.AddrPort, netip.AddrPort) bool { return true }

// Each case disturbs a connection whose near end then writes and reads. The far end echoes.
func TestTCP(t *testing.T) {
	after := func(d time.Duration, f func()) { time.AfterFunc(d, f) }
	for name, c := range map[string]struct {
		disturb func(l link)
		takes   time.Duration // rounded to 100 ms
		err     error
	}{
		"healthy": {func(link) {}, 0, nil},
		"delayed": {func(l link) { l.SetFaults(Faults{Delay: time.Second}) }, 2 * time.Second, nil},
		"cut":     {func(l link) { l.SetFaults(Faults{Blocks: cutAll}) }, time.Minute, os.ErrDeadlineExceeded},
		"cut for two seconds, with backoff": {func(l link) {
			l.SetFaults(Faults{Blocks: cutAll})
			after(2*time.Second, func() { l.SetFaults(Faults{}) })
		}, 3 * time.Second, nil},
		"cut, with a user timeout": {func(l link) {
			_ = l.near.(*tcpConn).LimitSilence(time.Second)
			l.SetFaults(Faults{Blocks: cutAll})
		}, time.Second, syscall.ETIMEDOUT},
		"paused":    {func(l link) { l.server.Pause(); after(5*time.Second, l.server.Resume) }, 5 * time.Second, nil},
		"killed":    {func(l link) { l.server.Kill() }, 0, io.EOF},
		"power cut": {func(l link) { l.b.PowerOff() }, time.Minute, os.ErrDeadlineExceeded},
		"rebooted":  {func(l link) { l.b.PowerOff(); after(time.Second, func() { l.b.Start() }) }, 1400 * time.Millisecond, syscall.ECONNRESET},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := link{Network: New(1)}
				l.b = l.AddHost(netip.MustParseAddr("10.0.0.2"))
				l.server = l.b.Start()
				defer l.server.Kill()
				listener, err := l.server.Listen("tcp", "10.0.0.2:80")
				if err != nil {
					t.Fatal(err)
				}
				if l.near, err = l.AddHost(netip.MustParseAddr("10.0.0.1")).Start().Dial(t.Context(), new(net.Dialer), "tcp", "10.0.0.2:80"); err != nil {
					t.Fatal(err)
				}
				l.far, _ = listener.Accept()
				go io.Copy(l.far, l.far)
				c.disturb(l)
				began := time.Now()
				_ = l.near.SetDeadline(began.Add(time.Minute))
				_, _ = l.near.Write([]byte("x"))
				_, err = l.near.Read(make([]byte, 1))
				if took := time.Since(began).Round(100 * time.Millisecond); !errors.Is(err, c.err) || took != c.takes {
					t.Errorf("%v after %v, want %v after %v", err, took, c.err, c.takes)
				}
			})
		})
	}
}

func TestClosedPortsRefuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(1).AddHost(netip.MustParseAddr("10.0.0.1")).Start()
		for _, network := range []string{"tcp", "udp"} {
			c, err := p.Dial(t.Context(), new(net.Dialer), network, "127.0.0.1:53")
			if err == nil {
				_, _ = c.Write([]byte("x"))
				_, err = c.Read(make([]byte, 1))
			}
			if !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("%s: %v", network, err)
			}
		}
	})
}
