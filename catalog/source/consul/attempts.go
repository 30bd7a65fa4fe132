package consul

import (
	"reflect"
	"time"

	"muster/catalog"
)

// attempts remembers what was sent and is not seen yet. The answer of the other side may be older than the change, or the
// other side may refuse it or store something else. So the same change waits longer each time.
type attempts map[target]attempt

// target is the row that a change is about.
type target struct {
	remove                 bool
	node, service, checkID string
}

type attempt struct {
	change Change
	times  int
	at     time.Time // of the last one
}

const (
	firstRepeat = time.Second
	lastRepeat  = time.Minute
)

func (c *Change) target() target {
	if r := c.Remove; r != nil {
		return target{true, catalog.Fold(r.Node), r.ServiceID, r.CheckID}
	}
	t := target{node: catalog.Fold(c.Register.Node.Name)}
	if i := c.Register.Instance; i != nil {
		t.service = i.ID
	}
	return t
}

// due returns the changes of a plan that are not waiting, and after how long the next one is due. It forgets what the
// plan no longer has.
func (a *attempts) due(plan []Change, now time.Time) (out []Change, next time.Duration) {
	next = lastRepeat
	kept := make(attempts, min(len(plan), len(*a)))
	for _, c := range plan {
		of := c.target()
		last, sent := (*a)[of]
		if !sent || !same(&last.change, &c) {
			out = append(out, c)
			continue
		}
		kept[of] = last
		if wait := last.at.Add(min(firstRepeat<<min(last.times-1, 10), lastRepeat)).Sub(now); wait > 0 {
			next = min(next, wait)
		} else {
			out = append(out, c)
		}
	}
	*a = kept
	return out, next
}

// note records that changes were sent.
func (a attempts) note(sent []Change, now time.Time) {
	for _, c := range sent {
		of := c.target()
		a[of] = attempt{c, a[of].times + 1, now}
	}
}

func same(a, b *Change) bool {
	if a.Remove != nil {
		return true // of the same row
	}
	return reflect.DeepEqual(a.Register, b.Register)
}
