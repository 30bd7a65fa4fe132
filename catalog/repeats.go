package catalog

import "muster/catalog/pkg/footprint"

// MaxRepeatedBytes is how much a list of instances may repeat of their nodes.
const MaxRepeatedBytes = 256 << 20

// Repeats limits how much an answer repeats.
//
// Consul's lists show each instance with its node, and often with that node's checks. So a node with 2 MB of checks and
// 1,000 instances makes an answer of 2 GB. The first instance of each node is free, which means that a list is never
// refused merely because the catalog is large.
type Repeats struct {
	limit, total int
	sizes        map[string]int // by node; 0 until it is repeated
}

// NewRepeats returns the count for one answer, which may repeat so many bytes.
func NewRepeats(limit int) *Repeats { return &Repeats{limit: limit, sizes: map[string]int{}} }

// Add counts one instance of a node, which the answer shows with some checks of that node. Beyond the limit it returns a
// TooLarge error.
func (r *Repeats) Add(node *Node, checks []*Check) error {
	size, repeated := r.sizes[node.Name]
	if repeated && size == 0 {
		size = footprint.Of(node) + footprint.Of(checks)
	}
	r.sizes[node.Name] = size

	r.total += size
	if r.total <= r.limit {
		return nil
	}
	return Errorf(TooLarge, "the answer is too large: each instance repeats its node, which makes more than %d MiB of repeats. "+
		"The node %.100q takes %d bytes each time. Ask for fewer instances, or remove checks or metadata from that node",
		r.limit>>20, node.Name, size)
}
