package raftnet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestContacts(t *testing.T) {
	start := time.Now()
	at := func(n int) time.Time { return start.Add(time.Duration(n)) }
	var c Contacts
	type asked struct {
		id   raft.ServerID
		term uint64
		at   int
		want bool
	}
	for i, step := range []struct {
		note func()
		ask  []asked
	}{
		{func() {}, []asked{{"a", 0, 1, false}, {"a", 1, 1, false}}},
		{func() { c.record("a", 3, at(10), 7) }, []asked{{"a", 3, 10, true}, {"a", 3, 9, true}, {"a", 3, 11, false}, {"b", 3, 1, false}, {"a", 2, 1, false}, {"a", 4, 1, false}}},
		{func() { c.record("a", 3, at(5), 7) }, []asked{{"a", 3, 10, true}}},                                          // a delayed response
		{func() { c.record("b", 2, at(50), 7) }, []asked{{"b", 3, 1, false}, {"b", 2, 1, false}}},                     // a response from an earlier term
		{func() { c.record("b", 4, at(20), 7) }, []asked{{"b", 4, 20, true}, {"a", 4, 1, false}, {"a", 3, 1, false}}}, // elected again
	} {
		step.note()
		for _, q := range step.ask {
			if got := c.RespondedSince(q.id, q.term, at(q.at)); got != q.want {
				t.Errorf("step %d: %s in term %d since %d: %v", i, q.id, q.term, q.at, got)
			}
		}
	}
}

func TestContactsMatchAndSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Contacts
		expect := func(id raft.ServerID, term uint64, silence time.Duration, match uint64) {
			t.Helper()
			if s, m := c.Silence(id, term), c.MatchIndex(id, term); s != silence || m != match {
				t.Errorf("%s in term %d: silent for %v, has %d; want %v, %d", id, term, s, m, silence, match)
			}
		}
		expect("a", 1, 0, 0)
		c.record("a", 1, time.Now(), 12)
		<-time.After(time.Second)
		c.record("a", 1, time.Now(), 0) // a heartbeat
		<-time.After(time.Second)
		expect("a", 1, time.Second, 12)
		expect("b", 1, 2*time.Second, 0)
		c.record("b", 2, time.Now(), 9)
		expect("a", 1, 0, 0)
		expect("a", 2, 0, 0)
	})
}

func TestOutageLog(t *testing.T) {
	log := &bytes.Buffer{}
	o := newOutageLog(jsonLogger(log))
	dead := errors.New("connection refused")
	for i, tc := range []struct {
		id   string
		err  error
		want string
	}{
		{"a", nil, ""},
		{"a", dead, `{"level":"WARN","msg":"server does not answer","id":"a","address":"at-a","error":"connection refused"}`},
		{"a", dead, ""},
		{"b", fmt.Errorf("dial: %w", net.ErrClosed), ""},
		{"b", ErrDisconnected, ""},
		{"b", dead, `{"level":"WARN","msg":"server does not answer","id":"b","address":"at-b","error":"connection refused"}`},
		{"a", nil, `{"level":"INFO","msg":"server answers again","id":"a","address":"at-a"}`},
		{"a", nil, ""},
		{"a", dead, `{"level":"WARN","msg":"server does not answer","id":"a","address":"at-a","error":"connection refused"}`},
	} {
		before := len(log.String())
		o.record(raft.ServerID(tc.id), raft.ServerAddress("at-"+tc.id), tc.err)
		if got := strings.TrimSpace(log.String()[before:]); got != tc.want {
			t.Errorf("%d: %s", i, got)
		}
	}
}

// jsonLogger logs every level to w, without timestamps.
func jsonLogger(tr io.Writer) *slog.Logger {
	return slog.New(slog.NewJSONHandler(tr, &slog.HandlerOptions{Level: slog.LevelDebug - 4, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
}
