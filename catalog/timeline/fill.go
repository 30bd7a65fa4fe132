package timeline

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
)

// Span is a run of log entries whose events a server lacks, because it loaded a snapshot or its file was damaged.
type Span struct {
	After   uint64 // 0: since the beginning
	Through uint64
	Time    time.Time // of its end
}

func (s Span) holds(index uint64) bool {
	return index <= s.Through && (index > s.After || s.After == 0)
}

// lack notes a span for Fill, and reports whether it is new. The caller holds mu.
func (t *Timeline) lack(s Span) bool {
	if slices.Contains(t.at.Missing, s) {
		return false
	}
	t.at.Missing = append(t.at.Missing, s)
	notify.Signal(t.missing)
	return true
}

// noticeDamage turns the damage that scans have found into spans. The caller holds fileMu.
func (t *Timeline) noticeDamage() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.file.damaged {
		if s.Through <= t.at.Index && t.lack(s) {
			t.cfg.Logger.Warn("the file of the history is damaged; another server may have the missing events", "file", t.file.path, "before", s.Time)
		}
	}
	t.file.damaged = nil
}

// Export returns the events of a span, for another server that lacks them. The error is NotFound if this server lacks
// some too. A span from the beginning gets whatever this server has, with its gaps.
func (t *Timeline) Export(after, through uint64) ([]byte, error) {
	t.fileMu.Lock()
	defer t.fileMu.Unlock()
	wanted, at := Span{After: after, Through: through}, t.flush()
	lacks := func(own Span) bool {
		return own.After < through && own.Through > after && (after > 0 || own.Through >= through)
	}
	if at.Index < through || slices.ContainsFunc(at.Missing, lacks) {
		return nil, catalog.Errorf(catalog.NotFound, "the history of %s lacks the entries %d to %d", t.cfg.Server, after+1, through)
	}
	var out []byte
	err := t.file.scan(func(l *line) error {
		if wanted.holds(l.index) {
			out = append(out, l.text...)
		}
		return nil
	})
	at.Missing = slices.DeleteFunc(at.Missing, func(own Span) bool { return !wanted.holds(own.Through) })
	return appendPosition(out, &at), err
}

// Peers are the other servers.
type Peers struct {
	Addresses func() []string
	// Export calls [Timeline.Export] on one of them.
	Export func(ctx context.Context, address string, after, through uint64) (io.ReadCloser, error)
}

const (
	// fillAttempts is how often the other servers are asked for a span, with pauses that double from one second. They
	// may be starting too. After an upgrade nobody has the entries before it.
	fillAttempts = 7
	fillTimeout  = time.Minute
)

// Fill copies the events that this server lacks from other servers, until ctx ends. So the timeline outlives any one
// server, and all servers give the same answers.
func (t *Timeline) Fill(ctx context.Context, peers Peers) {
	for {
		var denied error
		for attempt := 0; attempt < fillAttempts && len(t.spans()) > 0 && denied == nil; attempt++ {
			if wait.Sleep(ctx, wait.Backoff{Min: time.Second, Max: 2 * time.Minute}.Delay(attempt)) != nil {
				return
			}
			denied = t.askPeers(ctx, peers)
		}
		if denied != nil && len(t.spans()) > 0 {
			t.cfg.Logger.Warn("cannot copy the missing history: with ACLs, servers need certificates for that", "error", denied)
		}
		select {
		case <-t.missing:
		case <-ctx.Done():
			return
		}
	}
}

// askPeers asks each server for each span. It returns a refusal, because asking again does not help then.
func (t *Timeline) askPeers(ctx context.Context, peers Peers) (denied error) {
	for _, address := range peers.Addresses() {
		for _, s := range t.spans() {
			if err := t.fillFrom(ctx, peers, address, s); catalog.CodeOf(err) == catalog.Denied {
				denied = err
			} else if err != nil {
				t.cfg.Logger.Debug("cannot copy missing history", "server", address, "error", err)
			}
		}
	}
	return denied
}

func (t *Timeline) spans() []Span {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.at.Missing)
}

func (t *Timeline) fillFrom(ctx context.Context, peers Peers, address string, s Span) error {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	body, err := peers.Export(ctx, address, s.After, s.Through)
	if err != nil {
		return err
	}
	defer body.Close()
	// The other server may have a higher limit.
	exported, err := io.ReadAll(io.LimitReader(body, 4*int64(t.cfg.MaxBytes)))
	if err != nil {
		return err
	}
	return t.splice(s, exported)
}

// splice replaces the events of a span, which are a gap and the net changes, by those of another server.
func (t *Timeline) splice(s Span, exported []byte) error {
	last, ok := parseLine(exported[bytes.LastIndexByte(bytes.TrimSuffix(exported, []byte{'\n'}), '\n')+1:])
	if !ok || !last.is(positionKind) {
		return errors.New("the copy is incomplete")
	}
	var theirs position
	if err := json.Unmarshal(last.body, &theirs); err != nil {
		return fmt.Errorf("position of the copy: %w", err)
	}
	filled := func(at *position) {
		at.Missing = append(slices.DeleteFunc(at.Missing, func(own Span) bool { return own == s }), theirs.Missing...)
		if s.After == 0 {
			at.Begins = theirs.Begins
		}
	}
	t.fileMu.Lock()
	defer t.fileMu.Unlock()
	at := t.flush()
	filled(&at)
	err := t.file.rewrite(at, func(keep func(*line) error) error {
		part := func(of *file, in func(index uint64) bool) error {
			return of.scan(func(l *line) error {
				if in(l.index) {
					return keep(l)
				}
				return nil
			})
		}
		return errors.Join(
			part(t.file, func(index uint64) bool { return index <= s.Through && !s.holds(index) }),
			part(&file{unwritten: exported}, s.holds),
			part(t.file, func(index uint64) bool { return index > s.Through }))
	})
	if err != nil {
		return err
	}
	t.mu.Lock()
	filled(&t.at)
	t.mu.Unlock()
	return t.trim()
}
