package view

import (
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// BenchmarkLoad starts a View from its copy on disk, as a client does that was rebooted.
func BenchmarkLoad(b *testing.B) {
	for _, count := range []int{10_000, manyInstances, 2 * manyInstances} {
		b.Run(fmt.Sprintf("instances=%d", count), func(b *testing.B) {
			cfg := Config{Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Open: dialing("127.0.0.1:1")}
			cfg.File = copyOf(b, filled(b, count), time.Now())
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				runtime.GC() // a process that starts has no garbage of another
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

// BenchmarkCompare is what a server has to do for one of many followers that return with an old copy of 300,000 instances. The rows are made once for all of them.
func BenchmarkCompare(b *testing.B) {
	source := filled(b, 300_000)
	own, err := compared(source.Snapshot())
	if err != nil {
		b.Fatal(err)
	}
	for i := range 1000 {
		one := registration(i * 293)
		add(b, source, &command.SetStatus{Node: one.Node.Name, CheckID: one.Checks[0].ID, Status: catalog.Critical})
	}
	rows := source.Changes().Rows()
	defer rows.Close()
	if _, err := rows.Places(); err != nil {
		b.Fatal(err)
	}
	sent := 0
	for b.Loop() {
		near, far := net.Pipe()
		src := newServer("a", source).source()
		src.Replies, src.Copy, src.Level = far, true, catalog.Level
		served := make(chan error, 1)
		go func() { served <- newFeed(b.Context(), far, src).load() }()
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
