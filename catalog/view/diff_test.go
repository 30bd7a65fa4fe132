package view

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// counted counts what is read.
type counted struct {
	io.ReadWriter
	read int
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.ReadWriter.Read(b)
	c.read += n
	return n, err
}

// loadOver makes a view of one state load another. It returns the stream and the bytes received.
func loadOver(t testing.TB, copied, source *state.State) (s *stream, received int, err error) {
	t.Helper()
	v, err := New(Config{Open: dialing("none"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if err := v.state.Restore(bytes.NewReader(persistedOf(t, copied))); err != nil {
		t.Fatal(err)
	}
	v.replaced(catalog.Level)
	near, far := net.Pipe()
	served := make(chan error, 1)
	go func() {
		served <- NewFeeder(1).newFeed(t.Context(), far, newServer("a", source), Follower{Replies: far, Copy: true}).load()
	}()
	s = &stream{view: v, ready: true}
	line := &counted{ReadWriter: near}
	for in := newFrames(line); err == nil && !s.has; {
		var k kind
		var payload []byte
		if k, payload, err = in.next(); err == nil {
			err = s.handle(k, payload, in, line)
		}
	}
	near.Close()
	return s, line.read, errors.Join(err, <-served)
}

// Whatever copy a follower starts with, it ends with the source's rows.
func TestLoadOfWhatDiffers(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		change := func(s *state.State) {
			for range rapid.IntRange(0, 30).Draw(r, "changes") {
				i := rapid.IntRange(0, 400).Draw(r, "which")
				one := registration(i)
				var c command.Command = one
				switch rapid.IntRange(0, 4).Draw(r, "what") {
				case 0:
					c = &command.Deregister{Node: one.Node.Name}
				case 1:
					c = &command.Deregister{Node: one.Node.Name, ServiceID: one.Instance.ID}
				case 2:
					c = &command.SetStatus{Node: one.Node.Name, CheckID: one.Checks[0].ID, Status: catalog.Critical}
				case 3:
					c = &command.SetLineage{Lineage: catalog.Lineage{byte(i)}}
				}
				_, _ = s.Apply(s.Applied()+1, c) // one that fails changes nothing
			}
		}
		source := filled(t, rapid.SampledFrom([]int{0, 5, 300}).Draw(r, "rows"))
		change(source)
		copied := state.New()
		switch rapid.IntRange(0, 3).Draw(r, "copy") {
		case 0: // from another cluster
			copied = filled(t, 200)
			change(copied)
		default: // an earlier state of this cluster
			if err := copied.Restore(bytes.NewReader(persistedOf(t, source))); err != nil {
				r.Fatal(err)
			}
		}
		change(source)
		s, _, err := loadOver(t, copied, source)
		if err != nil {
			r.Fatal(err)
		}
		sameRows(t, s.view.State(), source)
		if s.at != source.Applied() || s.resync || s.fullSnapshot {
			r.Fatalf("at %d of %d, resync %t, whole %t", s.at, source.Applied(), s.resync, s.fullSnapshot)
		}
	})
}

// A follower that lacks a few changes receives little data.
func TestLoadIsSmall(t *testing.T) {
	source, copied := filled(t, 10_000), filled(t, 10_000)
	_, all, err := loadOver(t, state.New(), source)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		add(t, source, &command.SetStatus{Node: registration(i * 997).Node.Name, CheckID: registration(i * 997).Checks[0].ID, Status: catalog.Critical})
	}
	_, differs, err := loadOver(t, copied, source)
	if err != nil || differs > all/100 {
		t.Errorf("%d bytes, all rows take %d; %v", differs, all, err)
	}
}

// asking is a feed that accepts replies and ignores them.
type asking struct{ feedOf }

func (asking) Write(b []byte) (int, error) { return len(b), nil }

// A View at index 5 gets invalid patches. It keeps its rows and asks for a full snapshot.
func TestInvalidPatches(t *testing.T) {
	good := filled(t, 5)
	part := func(from, count, size uint32, data ...byte) []byte {
		b := binary.BigEndian.AppendUint32(nil, from)
		return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, count), size), data...)
	}
	for _, tt := range []struct {
		name  string
		patch []byte
	}{
		{"rows that are missing", part(0, 1, 0)},
		{"ranges that do not exist", part(0, 999, 0)},
		{"ranges from the past", append(part(1, 1, 0), part(0, 1, 0)...)},
		{"a part cut off", part(0, 1, 0)[:5]},
		{"bytes cut off", part(0, 1, 9, 'x')},
	} {
		t.Run(tt.name, synctestOf(func(t *testing.T) {
			feed := scripted().status(5, 9, true).frame(kindCompare, nil).
				frame(kindSnapshotBegin, make([]byte, 8)).frame(kindPatch, tt.patch).frame(kindSnapshotEnd, nil)
			type request struct {
				since  uint64
				copied bool
			}
			var asked []request
			ctx, cancel := context.WithCancel(t.Context())
			v, err := New(Config{
				File: copyOf(t, good, time.Now()), Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler),
				Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
					if asked = append(asked, request{since, copied}); len(asked) > 1 {
						cancel()
						return nil, errors.New("that was all")
					}
					return asking{feedOf{bytes.NewReader(feed.b), ctx, true}}, nil
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			v.Run(ctx)
			if len(asked) != 2 || asked[0] != (request{5, true}) || asked[1] != (request{0, false}) {
				t.Errorf("asked for %+v", asked)
			}
			sameRows(t, v.State(), good)
		}))
	}
}
