package simulation

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// script is a program that uses every operation on keys and sessions, one after the other and at any agent. It has its own
// prefix and runs in calm weather, so each request has one right result.
type script struct {
	*cluster
	agents   []*host
	prefix   string
	space    *model.KeySpace
	sessions []string // that have not ended
	seen     listing  // after the last request
}

// listing is a recursive read of the prefix.
type listing struct {
	pairs    map[string]model.Pair
	modified map[string]uint64
	index    uint64
}

const (
	scriptLength  = 24
	scriptPromise = "keys and sessions work as the manual says"
)

var (
	scriptKeys = []string{"a", "ab", "a/b", "c"}
	writeVerbs = []string{"set", "set", "cas", "lock", "lock", "lock", "unlock", "delete", "delete-cas"}
	checkVerbs = []string{"get", "check-index", "check-not-exists", "check-session"}
)

func (c *cluster) script(plan.Step) bool {
	s := &script{cluster: c, prefix: fmt.Sprintf("script/%d/", c.unique()), space: model.NewKeySpace()}
	for _, h := range c.hosts {
		if c.calmAgent(h.Label) != nil && c.homeAgent(h.Label) != nil {
			s.agents = append(s.agents, h)
		}
	}
	if len(s.agents) == 0 {
		return false
	}
	s.seen = s.read()
	for range scriptLength {
		for len(s.sessions) < 2 {
			s.sessions = append(s.sessions, s.createSession(""))
		}
		s.compareAfter(pick(c, s.write, s.write, s.write, s.write, s.transact, s.transact, s.endSession))
	}
	for len(s.sessions) > 0 {
		s.compareAfter(s.endSession)
	}
	if c.rng.IntN(4) == 0 {
		s.abandonLock()
	}
	return true
}

func (s *script) agent() *host { return pick(s.cluster, s.agents...) }

func (s *script) createSession(ttl string) (id string) {
	kind := model.KeySession{Deletes: s.rng.IntN(2) == 0, Delays: s.rng.IntN(2) == 0}
	body := object{"NodeChecks": []string{}, "Behavior": "release", "LockDelay": "0s", "TTL": ttl}
	if kind.Deletes {
		body["Behavior"] = "delete"
	}
	if kind.Delays {
		body["LockDelay"] = "60s"
	}
	id = parsed[struct{ ID string }](s.agent().demand("PUT", "/v1/session/create", jsonOf(body))).ID
	s.space.Sessions[id] = kind
	return id
}

// abandonLock takes a lock and never renews its session, which then ends after twice its TTL.
func (s *script) abandonLock() {
	const ttl = 10 * time.Second
	ends, id := time.Now().Add(2*ttl), s.createSession(ttl.String())
	s.compareAfter(func() string {
		s.agent().demand("PUT", "/v1/kv/"+s.prefix+"abandoned?acquire="+id, "")
		s.space.Transact(model.KeyOp{Verb: "lock", Key: s.prefix + "abandoned", Session: id})
		return "a lock with a TTL"
	})
	s.compareAfter(func() string {
		s.observe(time.Until(ends) - time.Second)
		return "less than twice the TTL"
	})
	s.compareAfter(func() string {
		s.observe(3 * time.Second)
		s.space.EndSession(id)
		return "twice the TTL"
	})
}

func (s *script) endSession() string {
	id := s.sessions[0]
	what := fmt.Sprintf("the end of the session %s %+v", id, s.space.Sessions[id])
	s.agent().demand("PUT", "/v1/session/destroy/"+id, "")
	s.sessions = s.sessions[1:]
	s.space.EndSession(id)
	return what
}

// draw returns an operation, and the index that it compares.
func (s *script) draw(verb, key string) (model.KeyOp, uint64) {
	op := model.KeyOp{Verb: verb, Key: s.prefix + key, Value: pick(s.cluster, "x", "y", ""), Flags: pick[uint64](s.cluster, 0, 0, 7), Session: pick(s.cluster, s.sessions...)}
	index, exists := s.seen.modified[op.Key]
	// The manual does not say what an outdated delete of a missing key returns.
	if op.Outdated = s.rng.IntN(3) == 0 && (exists || verb != "delete-cas"); op.Outdated {
		index = pick(s.cluster, index+1, max(index, 2)-1)
	}
	return op, index
}

// write sends one operation to /v1/kv.
func (s *script) write() string {
	op, index := s.draw(pick(s.cluster, append(writeVerbs, "delete-tree")...), pick(s.cluster, scriptKeys...))
	cas, put := fmt.Sprint("cas=", index), fmt.Sprint("flags=", op.Flags, "&")
	request := map[string][2]string{
		"set": {"PUT", put}, "cas": {"PUT", put + cas}, "lock": {"PUT", put + "acquire=" + op.Session}, "unlock": {"PUT", put + "release=" + op.Session},
		"delete": {"DELETE", ""}, "delete-cas": {"DELETE", cas}, "delete-tree": {"DELETE", "recurse"},
	}[op.Verb]
	r := s.agent().demand(request[0], "/v1/kv/"+op.Key+"?"+request[1], op.Value)
	if want := s.space.Transact(op); parsed[bool](r) != want {
		broken(scriptPromise, "%+v returns %v; the keys were %+v", op, r, s.seen.pairs)
	}
	return fmt.Sprintf("%+v", op)
}

// transact sends operations on different keys to /v1/txn.
func (s *script) transact() string {
	var ops []model.KeyOp
	var body []object
	for _, n := range s.rng.Perm(len(scriptKeys))[:1+s.rng.IntN(3)] {
		op, index := s.draw(pick(s.cluster, slices.Concat(writeVerbs, checkVerbs)...), scriptKeys[n])
		ops = append(ops, op)
		body = append(body, object{"KV": object{"Verb": op.Verb, "Key": op.Key, "Value": []byte(op.Value), "Flags": op.Flags, "Index": index, "Session": op.Session}})
	}
	want := http.StatusConflict
	if s.space.Transact(ops...) {
		want = http.StatusOK
	}
	if r := s.agent().call("PUT", "/v1/txn?consistent", jsonOf(body)); r.status != want {
		broken(scriptPromise, "the transaction %+v returns %v, want %d; the keys were %+v", ops, r, want, s.seen.pairs)
	}
	return fmt.Sprintf("the transaction %+v", ops)
}

// compareAfter makes a request, which returns its description. It then compares the keys, their indexes, and what a blocking
// query has seen.
func (s *script) compareAfter(request func() string) {
	before, watcher := s.seen, s.agent()
	ctx, cancel := context.WithCancel(s.running)
	defer cancel()
	woken := make(chan listing, 1)
	s.background.Go(func() {
		l, _ := s.list(ctx, watcher, fmt.Sprint("index=", before.index)) // an error shows as an index that has not risen
		woken <- l
	})
	what := request()
	s.seen = s.read()
	if !maps.Equal(s.seen.pairs, s.space.Pairs) {
		broken(scriptPromise, "after %s the keys are %+v, want %+v", what, s.seen.pairs, s.space.Pairs)
	}
	for key, index := range s.seen.modified {
		was, existed := before.pairs[key]
		if changed := !existed || was != s.seen.pairs[key]; changed && index <= before.index || !changed && index != before.modified[key] {
			broken(scriptPromise, "after %s, %s has the index %d; it had %d, and its prefix %d", what, key, index, before.modified[key], before.index)
		}
	}
	if maps.Equal(s.seen.pairs, before.pairs) {
		return
	}
	select {
	case l := <-woken:
		if min(l.index, s.seen.index) <= before.index {
			broken(scriptPromise, "after %s the prefix has the index %d, and %d for a watcher; it had %d", what, s.seen.index, l.index, before.index)
		}
	case <-time.After(model.ChangeTime):
		broken(scriptPromise, "%s does not wake a watcher at %s", what, watcher.Label)
	}
}

func (s *script) read() listing {
	at := s.agent()
	l, err := s.list(s.running, at, "consistent")
	if err != nil {
		broken("requests succeed in calm weather", "a read of %s at %s: %v", s.prefix, at.Label, err)
	}
	return l
}

// list may be called from any goroutine.
func (s *script) list(ctx context.Context, at *host, parameter string) (l listing, err error) {
	resp, err := at.send(ctx, managementToken, "GET", "/v1/kv/"+s.prefix+"?recurse&"+parameter, "")
	r := replyOf(resp, err)
	rows, err := decode[[]struct {
		Key, Session                  string
		Value                         []byte
		Flags, LockIndex, ModifyIndex uint64
	}](r)
	if err != nil && r.status != http.StatusNotFound {
		return l, fmt.Errorf("the reply is %v", r)
	}
	l.pairs, l.modified = map[string]model.Pair{}, map[string]uint64{}
	for _, p := range rows {
		l.pairs[p.Key], l.modified[p.Key] = model.Pair{Value: string(p.Value), Flags: p.Flags, Session: p.Session, LockIndex: p.LockIndex}, p.ModifyIndex
	}
	l.index, err = strconv.ParseUint(resp.Header.Get("X-Consul-Index"), 10, 64)
	return l, err
}
