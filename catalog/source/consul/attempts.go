package consul

import (
	"reflect"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

// attempts remembers changes that were sent but are not visible yet. The destination's view may be stale, or it may
// reject a change or store it differently. Repeats of the same change therefore back off.
type attempts map[target]attempt

// target identifies the row that a change affects.
type target struct {
	remove                 bool
	node, service, checkID string
}

type attempt struct {
	change  Change
	backoff wait.Backoff
	retryAt time.Time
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

// due returns the changes of a plan that are not backing off, and the time until the next one is due. It forgets
// changes that are no longer planned.
func (a *attempts) due(plan []Change, now time.Time) (out []Change, next time.Duration) {
	next = lastRepeat
	kept := make(attempts, min(len(plan), len(*a)))
	for _, c := range plan {
		of := c.target()
		last, sent := (*a)[of]
		if !sent || !sameChange(&last.change, &c) {
			out = append(out, c)
			continue
		}
		kept[of] = last
		if left := last.retryAt.Sub(now); left > 0 {
			next = min(next, left)
		} else {
			out = append(out, c)
		}
	}
	*a = kept
	return out, next
}

// record notes that changes were sent.
func (a attempts) record(sent []Change, now time.Time) {
	for _, c := range sent {
		of := c.target()
		last, sent := a[of]
		if !sent {
			last.backoff = wait.Backoff{Min: firstRepeat, Max: lastRepeat}
		}
		last.change, last.retryAt = c, now.Add(last.backoff.Next())
		a[of] = last
	}
}

func sameChange(a, b *Change) bool {
	if a.Remove != nil {
		return true // the caller matched the target
	}
	return reflect.DeepEqual(a.Register, b.Register)
}
