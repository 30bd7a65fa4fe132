package dns

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/miekg/dns"

	"muster/dns/balance"
)

// answerLarge answers a slow-path query from the shared cache of large responses. If create is set, it adds a missing
// entry.
func (h *Handler) answerLarge(set *settings, msg []byte, q *query, want bool) (r reply, ok bool) {
	if !want && h.large.count.Load() == 0 || q.end > HeaderSize+MaxName+4 {
		return reply{}, false
	}
	if _, early := set.earlyAnswer(q); early {
		return reply{}, false
	}
	c := h.NewCache(q.udp, 1)
	c.Begin()
	buf := append(make([]byte, 0, HeaderSize+MaxName+4), msg[:q.end]...)
	binary.BigEndian.PutUint64(buf[4:], 1<<48) // keep only the question
	if !c.usable || c.set != set || c.signing != nil && q.edns.DO || !c.query.read(buf) {
		return reply{}, false
	}
	c.query.edns.Present = q.edns.Present // UDPAnswerLimit depends on it
	var room [MaxName + 3]byte
	key := c.query.largeKey(room[:0], q.udp, c.limited())
	l := h.large.find(key)
	if l == nil && want {
		l = h.large.add(key)
	}
	if l == nil {
		return reply{}, false
	}
	resp := l.get(c, &c.query)
	if resp == nil || resp.slow || c.set != set {
		return reply{}, false
	}
	opt, err := set.compose(q, Answer{Reason: resp.reason}).Pack()
	if err != nil || len(opt) < q.end {
		return reply{}, false // the ordinary path reports the error
	}
	opt = opt[q.end:]
	to := replyParams{
		limit: q.limit() - len(opt), serial: c.serial, recursion: set.offersRecursion(q.client),
		markTC: q.udp && set.cfg.EnableTruncate, seed: balance.ClientSeed(q.origin(), time.Now().Unix()),
	}
	c.query.edns.Present = false
	buf = append(buf, make([]byte, max(0, min(q.limit(), math.MaxUint16)-len(buf)))...)
	n := resp.write(buf, &c.query, &to, &c.picker)
	if n == 0 {
		return reply{}, false
	}
	if len(opt) > 0 {
		n += copy(buf[n:], opt)
		addCount(buf[10:], 1)
	}
	return reply{msg: buf[:n], rcode: resp.rcode(), qtype: dns.TypeToString[q.question.Qtype], reason: resp.reason}, true
}
