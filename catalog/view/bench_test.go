//go:build unix

package view

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

const (
	manyInstances = 100_000
	// followAddress names the variable that runs this binary as a follower, so that its memory is measured alone.
	followAddress = "MUSTER_TEST_FOLLOW"
)

// serveTCP feeds every connection to a loopback address.
func serveTCP(t testing.TB, src *server) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer c.Close()
				var head [8]byte
				if _, err := io.ReadFull(c, head[:]); err == nil {
					_ = src.serve(ctx, c, Follower{Level: catalog.Level})
				}
			})
		}
	})
	t.Cleanup(func() {
		cancel()
		l.Close()
		serving.Wait()
	})
	return l.Addr().String()
}

func dialing(addr string) func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
	return func(ctx context.Context, _ uint64, _ bool) (io.ReadCloser, error) {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		_, err = c.Write(make([]byte, 8))
		return c, err
	}
}

// followTCP runs a View of an address until the test ends.
func followTCP(t testing.TB, addr, file string) *View {
	v, err := New(Config{Open: dialing(addr), File: file, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { v.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return v
}

func awaitIndex(t testing.TB, v *View, index uint64) {
	late := time.After(time.Minute)
	for v.State().Applied() < index {
		select {
		case <-v.State().Reached(index):
		case <-late:
			t.Fatalf("at %d, not at %d, after a minute", v.State().Applied(), index)
		}
	}
}

// BenchmarkFirstSync loads 100,000 instances into new Views over loopback.
func BenchmarkFirstSync(b *testing.B) {
	s := newServer("a", filled(b, manyInstances))
	addr := serveTCP(b, s)
	for _, count := range []int{1, 8} {
		b.Run(fmt.Sprintf("followers=%d", count), func(b *testing.B) {
			for b.Loop() {
				began := time.Now()
				views := make([]*View, count)
				for i := range views {
					views[i] = followTCP(b, addr, "")
				}
				for _, v := range views {
					awaitIndex(b, v, s.state.Applied())
				}
				b.ReportMetric(time.Since(began).Seconds(), "s/sync")
			}
		})
	}
}

// BenchmarkMemory reports the memory of a View of 100,000 instances with a saved copy, in its own process.
func BenchmarkMemory(b *testing.B) {
	s := newServer("a", filled(b, manyInstances))
	addr := serveTCP(b, s)
	for b.Loop() {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), followAddress+"="+addr)
		out, err := cmd.CombinedOutput()
		if err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		for pair := range strings.FieldsSeq(string(out)) {
			name, value, _ := strings.Cut(pair, "=")
			bytes, err := strconv.ParseFloat(value, 64)
			if err != nil {
				b.Fatalf("%s: %v", out, err)
			}
			b.ReportMetric(bytes/manyInstances, name+"-B/instance")
		}
	}
}

// reportMemory is the follower's side of BenchmarkMemory.
func reportMemory(addr string) error {
	dir, err := os.MkdirTemp("", "view")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	v, err := New(Config{Open: dialing(addr), File: filepath.Join(dir, "view"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*saveInterval)
	defer cancel()
	v.Run(ctx)
	if n := v.State().Snapshot().Counts().Instances; n != manyInstances {
		return fmt.Errorf("%d instances came", n)
	}
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(status)) {
		if f := strings.Fields(line); len(f) == 3 && (f[0] == "VmRSS:" || f[0] == "VmHWM:") {
			fmt.Printf("%s=%s000 ", strings.ToLower(strings.Trim(f[0], ":")), f[1])
		}
	}
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	fmt.Printf("heap=%d\n", m.HeapAlloc)
	runtime.KeepAlive(v)
	return nil
}

// BenchmarkChange measures the time from Apply at the source to the last of its Views, over loopback.
func BenchmarkChange(b *testing.B) {
	for _, followers := range []int{1, 10} {
		b.Run(fmt.Sprintf("followers=%d", followers), func(b *testing.B) {
			s := newServer("a", filled(b, 10_000))
			addr := serveTCP(b, s)
			views := make([]*View, followers)
			for i := range views {
				views[i] = followTCP(b, addr, "")
				awaitIndex(b, views[i], s.state.Applied())
			}
			var took []time.Duration
			pace := time.NewTicker(minPause) // the feed is idle before each change
			defer pace.Stop()
			for i := 0; b.Loop(); i++ {
				<-pace.C
				c := registration(i % 10_000)
				began := time.Now()
				add(b, s.state, &command.SetStatus{
					Node: c.Node.Name, CheckID: c.Checks[0].ID, Status: []catalog.Status{catalog.Critical, catalog.Passing}[i/10_000%2],
				})
				for _, v := range views {
					awaitIndex(b, v, s.state.Applied())
				}
				took = append(took, time.Since(began))
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
		})
	}
}

// followers connects n sockets that read only the initial snapshot. The kernel buffers the rest.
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

// BenchmarkFanOut measures the CPU time per change and follower, next to a bare write of the same size. Changes are 10
// ms apart.
func BenchmarkFanOut(b *testing.B) {
	const many = 1000
	state := state.New()
	if _, err := state.Apply(1, &command.Register{
		Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web-1", Name: "web"},
		Checks: []*catalog.Check{{ID: "c", ServiceID: "web-1", Status: catalog.Passing}},
	}); err != nil {
		b.Fatal(err)
	}
	src := newServer("a", state)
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

// BenchmarkLoad starts a View from its saved copy, as a rebooted client does.
func BenchmarkLoad(b *testing.B) {
	for _, count := range []int{10_000, manyInstances, 2 * manyInstances} {
		b.Run(fmt.Sprintf("instances=%d", count), func(b *testing.B) {
			cfg := Config{Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Open: dialing("127.0.0.1:1")}
			cfg.File = copyOf(b, filled(b, count), time.Now())
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				runtime.GC() // a new process has no garbage
				b.StartTimer()
				v, err := New(cfg)
				if err != nil {
					b.Fatal(err)
				}
				if v.State().Snapshot().Counts().Instances != count {
					b.Fatal("rows are missing")
				}
			}
		})
	}
}

// BenchmarkCompare measures a server's work per follower that returns with an old copy of 300,000 instances. All share
// one encoding of the rows.
func BenchmarkCompare(b *testing.B) {
	source := filled(b, 300_000)
	own, err := newLocalCopy(source.Snapshot())
	if err != nil {
		b.Fatal(err)
	}
	for i := range 1000 {
		one := registration(i * 293)
		add(b, source, &command.SetStatus{Node: one.Node.Name, CheckID: one.Checks[0].ID, Status: catalog.Critical})
	}
	rows := source.Changes().Rows()
	defer rows.Close()
	if _, err := rows.Positions(); err != nil {
		b.Fatal(err)
	}
	sent := 0
	for b.Loop() {
		near, far := net.Pipe()
		to := Follower{Replies: far, Copy: true, Level: catalog.Level}
		served := make(chan error, 1)
		go func() { served <- NewFeeder(1).newFeed(b.Context(), far, newServer("a", source), to).load() }()
		line := &counted{ReadWriter: near}
		for in := newFrames(line); ; {
			k, payload, err := in.next()
			if err != nil {
				b.Fatal(err)
			}
			if k == kindSnapshotEnd {
				break
			}
			if k == kindCompare {
				reply, err := own.answer(payload)
				if err == nil {
					err = newSender(b.Context(), near).send(kindSums, reply)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		}
		if err := <-served; err != nil {
			b.Fatal(err)
		}
		sent = line.read
	}
	b.ReportMetric(float64(sent), "B-sent/op")
}

// BenchmarkReturn measures a follower of 300,000 instances that loads 1,000 changes from a source in the same process.
func BenchmarkReturn(b *testing.B) {
	copied, source := filled(b, 300_000), filled(b, 300_000)
	for i := range 1000 {
		one := registration(i * 293)
		add(b, source, &command.SetStatus{Node: one.Node.Name, CheckID: one.Checks[0].ID, Status: catalog.Critical})
	}
	rows := source.Changes().Rows()
	defer rows.Close()
	if _, err := rows.Positions(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, _, err := loadOver(b, copied, source); err != nil {
			b.Fatal(err)
		}
	}
}
