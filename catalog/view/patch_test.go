package view

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"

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

// loadOver has a view with the rows of one state load those of another one, and returns its stream and how many bytes it was sent.
func loadOver(t testing.TB, copied, source *state.State) (s *stream, received int, err error) {
	t.Helper()
	v, err := New(Config{Open: dialing("none"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if err := v.state.Restore(bytes.NewReader(persistedOf(t, copied))); err != nil {
		t.Fatal(err)
	}
	v.replaced()
	near, far := net.Pipe()
	src := newServer("a", source).source()
	src.Replies, src.Copy = far, true
	served := make(chan error, 1)
	go func() { served <- newFeed(t.Context(), far, src).load() }()
	s = &stream{view: v, ctx: t.Context(), ready: true}
	line := &counted{ReadWriter: near}
	for in := newFrames(line); err == nil && !s.has; {
		var k kind
		var payload []byte
		if k, payload, err = in.next(); err == nil {
			err = s.take(k, payload, in, line)
		}
	}
	near.Close()
	return s, line.read, errors.Join(err, <-served)
}

// TestLoadOfWhatDiffers: whatever copy a follower has, in the end it has the rows of its source.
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
		case 0: // of another cluster
			copied = filled(t, 200)
			change(copied)
		default: // of this one, before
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
		if s.at != source.Applied() || s.resync || s.whole {
			r.Fatalf("at %d of %d, resync %t, whole %t", s.at, source.Applied(), s.resync, s.whole)
		}
	})
}

// TestLoadIsSmall counts what a follower is sent whose copy lacks a few changes.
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
