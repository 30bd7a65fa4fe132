//go:build unix

package view

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// followers connects many sockets that take what comes and read none of it, but for the rows that a feed begins with: the kernel has room for
// the rest.
func followers(b *testing.B, addr string, fed bool, n int) {
	for range n {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = c.Close() })
		if err := errors.Join(c.(*net.TCPConn).SetReadBuffer(1<<20), c.SetDeadline(time.Now().Add(time.Minute))); err != nil {
			b.Fatal(err)
		}
		if !fed {
			continue
		}
		if _, err := c.Write(make([]byte, 8)); err != nil {
			b.Fatal(err)
		}
		in := newFrames(c)
		for k, err := kind(0), in.begin(); k != kindSnapshotEnd; k, _, err = in.next() {
			if err != nil {
				b.Fatal(err)
			}
		}
	}
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkFanOut is what a change costs the processor for each of many followers, next to a bare write of as many octets to each
// connection. Changes come 10 ms apart.
func BenchmarkFanOut(b *testing.B) {
	const many = 1000
	state := state.New()
	if _, err := state.Apply(1, &command.Register{
		Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web-1", Name: "web"},
		Checks: []*catalog.Check{{ID: "c", ServiceID: "web-1", Status: catalog.Passing}},
	}); err != nil {
		b.Fatal(err)
	}
	src := Source{
		State: state, Age: func() time.Duration { return 0 }, Leader: func() string { return "" }, Ready: func() bool { return true }, Level: catalog.Level,
	}
	change := func(i int) *command.SetStatus {
		return &command.SetStatus{Node: "n1", CheckID: "c", Status: []catalog.Status{catalog.Critical, catalog.Passing}[i%2], Output: "connection refused"}
	}
	run := func(b *testing.B, each func(i int)) {
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()
		b.ResetTimer()
		began := cpuTime(b)
		for i := range b.N {
			each(i)
			<-pace.C
		}
		b.ReportMetric(float64((cpuTime(b)-began).Nanoseconds())/float64(b.N)/many, "cpu-ns/follower")
	}
	apply := func(i int) {
		if _, err := state.Apply(state.Applied()+1, change(i)); err != nil {
			b.Fatal(err)
		}
	}
	b.Run("bare", func(b *testing.B) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		defer l.Close()
		conns := make([]net.Conn, many)
		var accepting sync.WaitGroup
		accepting.Go(func() {
			for i := range conns {
				conns[i], _ = l.Accept()
			}
		})
		followers(b, l.Addr().String(), false, many)
		accepting.Wait()
		data, err := command.Encode(change(0))
		if err != nil {
			b.Fatal(err)
		}
		message := make([]byte, headBytes+16+12+len(data))
		run(b, func(int) {
			for _, c := range conns {
				if _, err := c.Write(message); err != nil {
					b.Fatal(err)
				}
			}
		})
	})
	b.Run("feed", func(b *testing.B) {
		followers(b, serveTCP(b, src), true, many)
		run(b, apply)
	})
}
