package timeline

import (
	"strings"
	"time"
	"unicode/utf8"

	"muster/catalog/api"
	"muster/catalog/pkg/footprint"
)

const (
	// maxQueued bounds the queue while the disk hangs.
	maxQueued = 1 << 19
	// maxQueuedBytes bounds the texts of its events. An event for a change of tags has all the former tags.
	maxQueuedBytes = 64 << 20
	// An author's first writes of keys in each queue get an event of their own, as long as all authors together stay
	// below maxKeyEvents. Later writes share one event per action.
	maxKeyEventsOfAuthor = 100
	maxKeyEvents         = 500
)

// queue holds the events of about one second. It folds writes of keys, so that thousands of writes a second cost little.
type queue struct {
	events  []api.HistoryEvent
	bytes   int  // of the texts of its events
	dropped bool // it was full
	led     bool // this server was the leader when it applied them

	authors   map[string]*api.HistoryAuthor // by encoded form, so that equal authors have one pointer
	lastOfKey map[string]int                // position in events
	keyEvents map[*api.HistoryAuthor]int
	allKeys   int
	overflow  map[overflowKey]int // position in events

	undated     bool // the events from undatedFrom on come from a snapshot
	undatedFrom int
}

type overflowKey struct {
	by     *api.HistoryAuthor
	action api.HistoryAction
}

func (q *queue) add(e api.HistoryEvent) bool {
	if len(q.events) == maxQueued || q.bytes >= maxQueuedBytes {
		q.dropped = true
		return false
	}

	e.Time = e.Time.Truncate(time.Millisecond)
	q.detach(&e)
	q.events = append(q.events, e)
	return true
}

// detach gives an event its own copies of the texts that come from rows, and counts them. Even a short name would keep
// the whole version of its row in memory until the event is written.
func (q *queue) detach(e *api.HistoryEvent) {
	e.Service = strings.Clone(e.Service)
	e.Node = strings.Clone(e.Node)
	e.Name = strings.Clone(e.Name)
	q.bytes += len(e.Service) + len(e.Node) + len(e.Name) + len(e.Detail)
	if e.Was == nil {
		return
	}

	q.bytes += len(e.Was.Why)
	if at := e.Was.Registration; at != nil {
		own := api.HistoryRegistration{Address: strings.Clone(at.Address), Port: at.Port}
		for _, tag := range at.Tags {
			own.Tags = append(own.Tags, strings.Clone(tag))
		}
		*at = own
		q.bytes += footprint.Of(at)
	}
}

func (q *queue) remember(encoded string, by *api.HistoryAuthor) {
	if q.authors == nil {
		q.authors = map[string]*api.HistoryAuthor{}
	}
	q.authors[encoded] = by
}

// addKey queues the write of one key.
func (q *queue) addKey(e api.HistoryEvent) {
	if q.lastOfKey == nil {
		q.lastOfKey, q.keyEvents, q.overflow = map[string]int{}, map[*api.HistoryAuthor]int{}, map[overflowKey]int{}
	}
	if i, has := q.lastOfKey[e.Name]; has && q.events[i].By == e.By && q.events[i].Action == e.Action && e.EndedBy == nil && q.events[i].EndedBy == nil {
		q.events[i].Count = max(q.events[i].Count, 1) + 1
		return
	}
	if q.keyEvents[e.By] < maxKeyEventsOfAuthor && q.allKeys < maxKeyEvents {
		if q.add(e) {
			q.lastOfKey[e.Name] = len(q.events) - 1
			q.keyEvents[e.By]++
			q.allKeys++
		}
		return
	}
	delete(q.lastOfKey, e.Name)
	i, has := q.overflow[overflowKey{e.By, e.Action}]
	if !has {
		if q.add(e) {
			q.overflow[overflowKey{e.By, e.Action}] = len(q.events) - 1
		}
		return
	}
	shared := &q.events[i]
	shared.Count, shared.EndedBy = max(shared.Count, 1)+1, nil
	if shared.Name != e.Name {
		shared.Name, shared.Prefix, shared.Detail = commonPrefix(shared.Name, e.Name), true, "too many writes to list"
	}
}

// commonPrefix returns the longest prefix of both strings that splits no character.
func commonPrefix(a, b string) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	for n > 0 && n < len(a) && !utf8.RuneStart(a[n]) {
		n--
	}
	return a[:n]
}

// leaveUndated marks the events from a position on as those of a snapshot, which has no time.
func (q *queue) leaveUndated(from int) { q.undated, q.undatedFrom = true, from }

// date moves the events of a snapshot back to the time of the log entry that follows it.
func (q *queue) date(next time.Time) {
	if !q.undated {
		return
	}
	q.undated = false
	for i := q.undatedFrom; i < len(q.events); i++ {
		if e := &q.events[i]; e.Time.After(next) {
			e.Time = next.Truncate(time.Millisecond)
		}
	}
}
