package local

import (
	"iter"

	"muster/catalog"
)

// maxBatchBytes is the approximate size limit of one raft entry. A single registration may exceed it. It is never
// split, so that an instance never appears without its checks.
const maxBatchBytes = 128 << 10

// batches splits steps, in order, into runs that share one token and fit one raft entry.
func batches(steps []step) iter.Seq[[]step] {
	return func(yield func([]step) bool) {
		start, size := 0, 0
		for i := range steps {
			w := stepSize(&steps[i])
			if size > 0 && (size+w > maxBatchBytes || steps[i].secret != steps[start].secret) {
				if !yield(steps[start:i]) {
					return
				}
				start, size = i, 0
			}
			size += w
		}
		if start < len(steps) {
			yield(steps[start:])
		}
	}
}

// rowBytes is the approximate encoded size of a row without its variable text.
const rowBytes = 256

func stepSize(s *step) int {
	w := rowBytes
	for _, c := range s.writes.checks {
		if c != nil {
			w += rowBytes + len(c.Output) + len(c.Notes)
		}
	}
	for _, i := range s.writes.instances {
		w += instanceSize(i)
	}
	return w
}

func instanceSize(i *catalog.Instance) int {
	if i == nil {
		return rowBytes
	}
	w := rowBytes
	for _, t := range i.Tags {
		w += len(t)
	}
	for k, v := range i.Meta {
		w += len(k) + len(v)
	}
	return w
}
