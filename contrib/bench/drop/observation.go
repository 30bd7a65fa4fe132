//go:build linux

package main

import (
	"errors"
	"fmt"
	"math/bits"
	"net"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// instances is the number of instances of the service under test.
const instances = 20

// set is a set of instances, by their numbers.
type set uint32

const everyone set = 1<<instances - 1

// observation is what one agent's DNS shows of the service.
type observation struct {
	mu    sync.Mutex
	shown set                  // in the last answer
	since [instances]time.Time // when each instance last appeared or disappeared
	asked int
	lost  int
	first error // why the first answer was lost
}

// record stores an answer and its arrival time.
func (s *observation) record(now set, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	for changed := now ^ s.shown; changed != 0; changed &= changed - 1 {
		s.since[bits.TrailingZeros32(uint32(changed))] = at
	}
	s.shown = now
}

func (s *observation) recordLoss(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	if s.lost++; s.first == nil {
		s.first = err
	}
}

// state returns whether an instance is shown, and since when.
func (s *observation) state(i int) (shown bool, since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shown&(1<<i) != 0, s.since[i]
}

// watcher polls one agent for the service.
type watcher struct {
	conn        net.Conn
	query       []byte
	base        byte // last octet of the address of instance 0
	observation *observation
}

// answerWait is how long an answer may take before it counts as lost.
const answerWait = time.Second

// watch polls until done is closed.
func (w *watcher) watch(every time.Duration, done <-chan struct{}) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	buf := make([]byte, 4096)
	for id := uint16(1); ; id++ {
		select {
		case <-done:
			return
		case <-tick.C:
		}
		if got, err := w.poll(id, buf); err != nil {
			w.observation.recordLoss(err)
		} else {
			w.observation.record(got, time.Now())
		}
	}
}

// poll sends the query and returns the instances in the answer.
func (w *watcher) poll(id uint16, buf []byte) (set, error) {
	w.query[0], w.query[1] = byte(id>>8), byte(id)
	if err := w.conn.SetDeadline(time.Now().Add(answerWait)); err != nil {
		return 0, err
	}
	if _, err := w.conn.Write(w.query); err != nil {
		return 0, err
	}
	for {
		n, err := w.conn.Read(buf)
		if err != nil {
			return 0, err
		}
		if n > 2 && buf[0] == w.query[0] && buf[1] == w.query[1] { // other responses are late and already counted as lost
			return shownBy(buf[:n], w.base)
		}
	}
}

var errTruncated = errors.New("the answer is truncated, so it does not show which instances are missing")

// shownBy returns the instances in a packed response.
func shownBy(answer []byte, base byte) (set, error) {
	var p dnsmessage.Parser
	h, err := p.Start(answer)
	switch {
	case err != nil:
		return 0, err
	case h.Truncated:
		return 0, errTruncated
	case h.RCode != dnsmessage.RCodeSuccess && h.RCode != dnsmessage.RCodeNameError:
		return 0, fmt.Errorf("answered with %s", h.RCode)
	}
	if err := p.SkipAllQuestions(); err != nil {
		return 0, err
	}
	var shown set
	for {
		r, err := p.Answer()
		if errors.Is(err, dnsmessage.ErrSectionDone) {
			return shown, nil
		}
		if err != nil {
			return 0, err
		}
		a, ok := r.Body.(*dnsmessage.AResource)
		if i := int(lastOctet(a)) - int(base); ok && i >= 0 && i < instances {
			shown |= 1 << i
		}
	}
}

// lastOctet returns 0 for nil.
func lastOctet(a *dnsmessage.AResource) byte {
	if a == nil {
		return 0
	}
	return a.A[3]
}

// packQuery packs an A query with EDNS, which allows long answers.
func packQuery(name string) ([]byte, error) {
	qname, err := dnsmessage.NewName(name + ".")
	if err != nil {
		return nil, err
	}
	var edns dnsmessage.ResourceHeader
	if err := edns.SetEDNS0(1232, dnsmessage.RCodeSuccess, false); err != nil {
		return nil, err
	}
	m := dnsmessage.Message{
		Questions:   []dnsmessage.Question{{Name: qname, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}},
		Additionals: []dnsmessage.Resource{{Header: edns, Body: &dnsmessage.OPTResource{}}},
	}
	return m.Pack()
}
