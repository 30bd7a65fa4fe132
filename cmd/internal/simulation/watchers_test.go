package simulation

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// watcher is a program that follows a read until the run ends. It never polls, so only a wake-up brings it news.
type watcher struct {
	read
	at       *host
	wasWrong bool // at the last check

	resumeAt string // the parameters with which its stream continues

	believes rows
	err      error

	// Only the checks parse, because most replies are never looked at.
	mu      sync.Mutex
	unread  *reply   // the last one, unless it is in believes
	changes []string // events of the stream that follow it
}

// retryTime is how long a watcher waits after an error.
const retryTime = 300 * time.Millisecond

func (c *cluster) watch(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || h.open() {
		return false
	}
	all := model.Selection{Datacenter: h.Datacenter, Reader: s.Name}
	if !c.ACL || h.Datacenter != model.Home {
		all.Reader = model.Management
	}
	if s.Value == "stream" {
		c.follow(&watcher{read: everything(all), at: h}, (*watcher).stream)
		return true
	}
	for range 3 {
		r := pick(c, c.blockingReads(all)...)
		r.path = withParameter(r.path, c.someMode(r))
		c.follow(&watcher{read: r, at: h}, c.block)
	}
	return true
}

// follow runs a watcher's work again whenever that ends.
func (c *cluster) follow(w *watcher, work func(*watcher, context.Context)) {
	c.log.note("%s watches %s as %s", w.at.Label, w.path, w.Reader)
	c.watchers = append(c.watchers, w)
	c.background.Go(func() {
		for work(w, c.running); wait.Sleep(c.running, retryTime) == nil; {
			work(w, c.running)
		}
	})
}

// get reads, and returns the index of the data, or "" after an error.
func (w *watcher) get(ctx context.Context, path string) (index string) {
	resp, err := w.at.send(ctx, tokenOf(w.Reader), "GET", path, "")
	r := replyOf(resp, err)
	if w.receive(r); r.status != http.StatusOK && r.status != http.StatusNotFound {
		return ""
	}
	return resp.Header.Get("X-Consul-Index")
}

func (w *watcher) receive(r reply) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unread, w.changes = &r, nil
}

// block sends blocking queries until one fails. New rights end only a query that is open, so one that begins just after
// them is short. So is one after a power cut, because a server starts with the rights of up to 30 s before it.
func (c *cluster) block(w *watcher, ctx context.Context) {
	for index := w.get(ctx, w.path); index != "" && wait.Sleep(ctx, 100*time.Millisecond) == nil; {
		limit := 10 * time.Minute
		justGranted := time.Since(time.Unix(0, c.granted.Load())) < time.Second
		justRebooted := time.Since(time.Unix(0, w.at.rebooted.Load())) < model.HealTime
		if justGranted || justRebooted {
			limit = retryTime
		}
		index = w.get(ctx, withParameter(w.path, fmt.Sprintf("wait=%v&index=%s", limit, index)))
	}
}

// stream follows the stream of changes, as http.md says, until it ends. With the management token, it often hangs up and
// resumes. Other readers begin again, because their rights may change meanwhile.
func (w *watcher) stream(ctx context.Context) {
	resp, err := w.at.send(ctx, tokenOf(w.Reader), "GET", "/v1/events/stream"+w.resumeAt, "")
	w.resumeAt = ""
	if err != nil || resp.StatusCode != http.StatusOK {
		w.receive(replyOf(resp, err))
		return
	}
	defer resp.Body.Close()
	for lines, event := bufio.NewReader(resp.Body), ""; ; {
		line, err := lines.ReadString('\n')
		field, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch {
		case err != nil:
			return
		case field == "event":
			event = value
		case field != "data":
		case event == "change":
			w.mu.Lock()
			w.changes = append(w.changes, value)
			w.mu.Unlock()
			var at struct {
				Index   uint64
				Lineage string
			}
			if w.Reader == model.Management && json.Unmarshal([]byte(value), &at) == nil && at.Index%3 == 0 {
				w.resumeAt = fmt.Sprint("?index=", at.Index, "&lineage=", at.Lineage)
				return
			}
		case w.get(ctx, w.path) == "": // after begin and reset
			return
		}
	}
}

// parseChange applies an event of the stream.
var parseChange = whole(func(r rows, change struct {
	Nodes    []nodeJSON
	Services []struct {
		Node string
		serviceJSON
	}
	Checks []checkJSON
	Gone   []struct{ Node, ServiceID, CheckID string }
}) {
	for _, gone := range change.Gone {
		for _, table := range r {
			maps.DeleteFunc(table, func(key, _ string) bool {
				parts := strings.SplitN(key, " ", 3)
				return parts[0] == gone.Node && (gone.ServiceID == "" || parts[1] == gone.ServiceID) && (gone.CheckID == "" || parts[2] == gone.CheckID)
			})
		}
	}
	for _, n := range change.Nodes {
		r.node(n)
	}
	for _, s := range change.Services {
		r.instances(s.Node, s.serviceJSON)
	}
	r.checks(change.Checks...)
})

// rows returns what the watcher believes.
func (w *watcher) rows() (rows, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unread != nil {
		w.believes, w.err = w.rowsOf(*w.unread)
	}
	for _, change := range w.changes {
		w.err = errors.Join(w.err, parseChange(change, w.believes))
	}
	w.unread, w.changes = nil, nil
	return w.believes, w.err
}

// checkWatchers fails if a watcher disagrees with the model in calm weather, as it did at the last call a second ago.
func (c *cluster) checkWatchers() {
	for _, w := range c.watchers {
		if !w.at.answers() || !c.world.Calm() || !c.world.AllCurrent() {
			w.wasWrong = false
			continue
		}
		got, err := w.rows()
		if err == nil {
			err = c.compareRows(w.at, w.read, got)
		}
		if err != nil && w.wasWrong {
			broken("a watcher has the present rows", "%s at %s as %s: %v", w.path, w.at.Label, w.Reader, err)
		}
		w.wasWrong = err != nil
		c.tally.count(checkGroup, "watchers")
	}
}
