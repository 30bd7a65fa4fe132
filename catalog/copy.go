package catalog

import "cmp"

// MetaCopy is the meta key that marks a node or instance as a copy from another system. Its value names the copier. A
// marked row is never copied again.
const MetaCopy = "muster-copy"

// Copied reports whether a node is a copy. No agent of this cluster runs on it.
func (n *Node) Copied() bool { return n.Meta[MetaCopy] != "" }

// Copied reports whether an instance is a copy.
func (i *Instance) Copied() bool { return i.Meta[MetaCopy] != "" }

// Aside returns a copied node under the name that it gets when an agent with its name joins.
func (n *Node) Aside() Node {
	aside := *n
	aside.Name += "-" + cmp.Or(n.Meta[MetaSource], "copy")
	return aside
}
