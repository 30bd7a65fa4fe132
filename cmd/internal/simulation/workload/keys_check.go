package workload

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// act is the kind of a request.
type act string

const (
	readConsistent act = "read consistent"
	readDefault    act = "read default"
	setKey         act = "set"
	casKey         act = "cas"
	sameKey        act = "cas to the same value" // not a change, so the index stays
	removeKey      act = "remove"
)

func (a act) reads() bool { return a == readConsistent || a == readDefault }

func (a act) compares() bool { return a == casKey || a == sameKey }

// outcome is what the client was told.
type outcome string

const (
	done    outcome = "done"    // the result is known
	unknown outcome = "unknown" // a write that may take effect at any time after its call, or never
	nothing outcome = "nothing" // a write reported as not applied, or a read without a response
)

// version is a value with the index of its write. The zero version means that the key does not exist.
type version struct {
	value string
	index uint64
}

// operation is one request for one key, with its result. Values are unique, so a value identifies its write. Only
// sameKey repeats a value.
type operation struct {
	client  int
	act     act
	key     string
	value   string  // the value to write; empty for a delete
	base    version // the version that a CAS replaces
	call    int64   // ns
	ret     int64   // ns
	outcome outcome
	ok      bool    // a completed CAS succeeded
	saw     version // the result of a completed read
	agent   string  // the agent that received the request
}

// String formats the operation as one line of a report.
func (o *operation) String() string {
	text := fmt.Sprintf("%9.3f-%9.3f ms %s at %s, client %d: %s", float64(o.call)/1e6, float64(o.ret)/1e6, o.key, o.agent, o.client, o.act)
	switch {
	case o.act.reads():
		return fmt.Sprintf("%s: %s sees %q of %d", text, o.outcome, o.saw.value, o.saw.index)
	case o.act.compares():
		return fmt.Sprintf("%s %q of %d to %q: %s %t", text, o.base.value, o.base.index, o.value, o.outcome, o.ok)
	}
	return fmt.Sprintf("%s %q: %s", text, o.value, o.outcome)
}

// step is the sequential specification. The state is the key's value, or "" if it does not exist.
func step(state, input, _ any) (bool, any) {
	now, o := state.(string), input.(*operation)
	holds := o.base.value == now
	switch {
	case o.act.reads():
		return o.saw.value == now, now
	case !o.act.compares():
		return true, o.value
	case o.outcome == unknown && !holds:
		return true, now
	case o.outcome == unknown || o.ok:
		return holds, o.value
	}
	return !holds, now
}

// keyModel models one key. Histories are partitioned by key.
var keyModel = porcupine.Model{
	Init: func() any { return "" }, Step: step,
	Partition: func(all []porcupine.Operation) (out [][]porcupine.Operation) {
		by := map[string][]porcupine.Operation{}
		for _, o := range all {
			key := o.Input.(*operation).key
			by[key] = append(by[key], o)
		}
		for _, part := range by {
			out = append(out, part)
		}
		return out
	},
}

// linearize checks that the operations are linearizable. A default read may be up to lease older than its call. After a
// failure or a timeout, the second result says where the check got stuck.
func linearize(ops []*operation, lease, timeout time.Duration) (porcupine.CheckResult, string) {
	intervals := intervalsOf(ops, lease)
	verdict := porcupine.CheckOperationsTimeout(keyModel, intervals, timeout)
	if verdict == porcupine.Ok {
		return verdict, ""
	}
	for _, part := range keyModel.Partition(intervals) {
		if v, info := porcupine.CheckOperationsVerbose(keyModel, part, timeout/10); v != porcupine.Ok {
			return verdict, fmt.Sprintf("%s: %s", v, stuck(part, info))
		}
	}
	return verdict, "every key by itself is in order; all together took too long"
}

// intervalsOf returns when each operation may have taken effect. It omits operations that had no effect.
func intervalsOf(ops []*operation, lease time.Duration) (out []porcupine.Operation) {
	seen := map[string]int64{} // when each value was first known to exist
	note := func(value string, at int64) {
		if was, ok := seen[value]; value != "" && (!ok || at < was) {
			seen[value] = at
		}
	}
	for _, o := range ops {
		switch {
		case o.outcome == done && o.act.reads():
			note(o.saw.value, o.ret)
		case o.outcome == done && o.act.compares() && o.ok:
			note(o.base.value, o.ret)
		}
	}
	for _, o := range ops {
		if o.outcome == nothing {
			continue
		}
		p := porcupine.Operation{ClientId: o.client, Input: o, Call: o.call, Return: o.ret}
		if o.outcome == unknown {
			// If a client saw the value, the write took effect before that. This saves the checker most of its work.
			p.Return = math.MaxInt64
			if at, ok := seen[o.value]; ok {
				p.Return = max(at, o.call)
			}
		}
		if o.act == readDefault {
			p.Call = max(0, p.Call-lease.Nanoseconds())
		}
		out = append(out, p)
	}
	return out
}

// stuck describes the end of the longest linearization that was found.
func stuck(part []porcupine.Operation, info porcupine.LinearizationInfo) string {
	longest := []porcupine.Operation{}
	for _, partial := range info.PartialLinearizationsOperations()[0] {
		if len(partial) > len(longest) {
			longest = partial
		}
	}
	in := map[*operation]bool{}
	for _, o := range longest {
		in[o.Input.(*operation)] = true
	}
	var left []string
	for _, o := range slices.SortedFunc(slices.Values(part), func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) }) {
		if op := o.Input.(*operation); !in[op] && len(left) < 12 {
			left = append(left, op.String())
		}
	}
	lines := []string{fmt.Sprintf("%d of %d operations have an order; the last of it, then what has no place in it:", len(longest), len(part))}
	for _, o := range longest[max(0, len(longest)-12):] {
		lines = append(lines, o.Input.(*operation).String())
	}
	return strings.Join(append(append(lines, "--"), left...), "\n")
}

// contradictions returns the violations that no ordering can explain: values that nobody wrote, values of writes that
// were reported as failed, and writes that were applied twice.
func contradictions(ops []*operation) (out []string) {
	say := func(o *operation, format string, args ...any) {
		out = append(out, fmt.Sprintf(format, args...)+": "+o.String())
	}
	writer, indexOf, wroteAt := map[string]*operation{}, map[string]uint64{}, map[uint64]string{}
	for _, o := range ops {
		if o.value != "" && o.act != sameKey {
			writer[o.value] = o
		}
	}
	for _, o := range ops {
		v := o.saw
		if !o.act.reads() || o.outcome != done || v.value == "" {
			continue
		}
		w := writer[v.value]
		switch {
		case w == nil || w.key != o.key:
			say(o, "nobody wrote this value to this key")
			continue
		case w.call > o.ret:
			say(o, "read before it was written")
		case w.outcome == nothing:
			say(o, "written, though nothing was said to be (%s)", w)
		case w.outcome == done && w.act == casKey && !w.ok:
			say(o, "written, though the cas was said to be refused (%s)", w)
		case w.act == casKey && v.index <= w.base.index:
			say(o, "index not above that of the version it replaced (%s)", w)
		}
		if was, ok := indexOf[v.value]; ok && was != v.index {
			say(o, "written twice, at %d too (%s)", was, w)
		}
		if was, ok := wroteAt[v.index]; ok && was != v.value {
			say(o, "two writes at one index, of %q too", was)
		}
		indexOf[v.value], wroteAt[v.index] = v.index, v.value
	}
	return out
}

// brokenChains follows the versions of CAS-only keys from the last one read back to the first. The chain must contain
// every successful CAS exactly once, and otherwise only writes with an unknown outcome. It also returns the number of
// links.
func brokenChains(ops []*operation, chained func(key string) bool) (links int, broken []string) {
	writer, last, acked := map[string]*operation{}, map[string]*operation{}, map[string]map[*operation]bool{}
	passed := map[*operation]bool{}
	for _, o := range ops {
		switch {
		case !chained(o.key):
		case o.act == casKey:
			writer[o.value] = o
			if acked[o.key] == nil {
				acked[o.key] = map[*operation]bool{}
			}
			if o.outcome == done && o.ok {
				acked[o.key][o] = true
			}
		case o.act.reads() && o.outcome == done && (last[o.key] == nil || o.call > last[o.key].call):
			last[o.key] = o
		}
	}
	for key, left := range acked {
		if last[key] == nil {
			broken = append(broken, key+": never read")
			continue
		}
		for value := last[key].saw.value; value != ""; {
			w := writer[value]
			if w == nil {
				broken = append(broken, fmt.Sprintf("%s: nobody wrote %q", key, value))
				break
			}
			if passed[w] || w.outcome != unknown && !left[w] {
				broken = append(broken, "in the chain twice, or though it was refused: "+w.String())
				break
			}
			delete(left, w)
			passed[w] = true
			links++
			value = w.base.value
		}
		for o := range left {
			broken = append(broken, "success was reported, and it is not in the chain: "+o.String())
		}
	}
	slices.Sort(broken)
	return links, broken
}
