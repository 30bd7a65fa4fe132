package kubernetes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog"
)

// Refusal says why the catalog does not take the instances of a Service. It is stored in the [lease].
type Refusal struct {
	Service string // NAMESPACE/NAME
	Name    string // in the catalog
	Error   string
	Since   time.Time
}

func (r Refusal) String() string {
	return fmt.Sprintf("cannot write the instances of %s: %s", r.Service, r.Error)
}

// Refusals are sorted by Service.
type Refusals []Refusal

// maxRefusals limits the size of the lease. The writer logs all of them.
const maxRefusals = 50

func (all Refusals) String() string {
	var texts []string
	for _, r := range all {
		texts = append(texts, r.String())
	}
	if len(all) == maxRefusals {
		texts = append(texts, "the log of the writing agent may name more")
	}
	return strings.Join(texts, "; ")
}

// sameServices ignores the texts of the errors, which may change with each attempt.
func (all Refusals) sameServices(others Refusals) bool {
	return slices.EqualFunc(all, others, func(a, b Refusal) bool { return a.Service == b.Service && a.Name == b.Name })
}

// isRefusal tells an answer that a retry would get again from an outage.
func isRefusal(err error) bool {
	return slices.Contains([]catalog.Code{catalog.Denied, catalog.Full, catalog.Invalid, catalog.TooLarge}, catalog.CodeOf(err))
}

// noteRefusal records why a Service is refused, and logs it the first time.
func (w *writer) noteRefusal(key serviceKey, err error) {
	old, known := w.refused[key]
	if !known {
		w.log.Warn("cannot write the instances of a Service", "service", key, "error", err)
	}
	w.refused[key] = Refusal{Service: string(key), Name: w.wanted[key].name, Error: fmt.Sprintf("%.250s", err), Since: cmp.Or(old.Since, time.Now().UTC())}
}

// pruneRefusals forgets the Services that no longer wait for a retry.
func (w *writer) pruneRefusals() {
	waiting := map[serviceKey]bool{}
	for _, id := range w.failed {
		key, _ := splitID(id)
		waiting[key] = true
	}
	maps.DeleteFunc(w.refused, func(key serviceKey, _ Refusal) bool { return !waiting[key] })
}

// refusals returns the first maxRefusals.
func (w *writer) refusals() (all Refusals) {
	keys := slices.Sorted(maps.Keys(w.refused))
	for _, key := range keys[:min(len(keys), maxRefusals)] {
		all = append(all, w.refused[key])
	}
	return all
}
