package catalog

// LateCause says why a check is late: it passes or warns, but DNS prefers other instances. Package health has the rule.
// The HTTP API has these values. The empty one means that the cause is not known.
type LateCause string

// The causes.
const (
	// Slow means that the latest probe is overdue.
	Slow LateCause = "slow"
	// Flaky means that failures keep returning.
	Flaky LateCause = "relapse"
	// SilentNode means that the Kubernetes node of a copied instance does not answer. It ranks as Slow, like any cause that
	// an agent does not know, so it needs no level.
	SilentNode LateCause = "silent-node"
)

// Word returns what people call an instance that is late for this cause.
func (c LateCause) Word() string {
	switch c {
	case Slow, SilentNode:
		return "slow"
	case Flaky:
		return "flaky"
	}
	return "slow or flaky"
}

// Describe returns the word for the cause, and what it means.
func (c LateCause) Describe() string {
	switch c {
	case Slow:
		return c.Word() + ": its probe is overdue"
	case Flaky:
		return c.Word() + ": it fails some of its probes"
	case SilentNode:
		return "its Kubernetes node does not answer, which counts as slow"
	}
	return c.Word() + ": its probes are overdue, or some fail"
}
