package rpc

import "slices"

// order returns servers in the order in which to try them. A client begins with the server of its feed while that is
// current, because it has no such evidence about any other. Its preferred server may be cut off from its peers. The feed
// leaves such a server, but requests would return to it, because it still answers.
func (f *Forwarder) order(servers []string) []string {
	ordered := f.balancer.order(servers)

	i := f.indexOfFeed(ordered)
	if i <= 0 || !f.feedIsCurrent() || !f.balancer.healthy(ordered[i]) {
		return ordered
	}
	return withFirst(ordered, i)
}

// withFirst returns a copy of servers that begins with the one at position i.
func withFirst(servers []string, i int) []string {
	return slices.Concat(servers[i:i+1], servers[:i], servers[i+1:])
}

// rank is order for requests that may need the leader. A client tries the server of its feed last while that is not
// current. If the server is cut off from its peers, it would hold each request until its timeout.
func (f *Forwarder) rank(servers []string) []string {
	ranked := f.order(servers)

	i := f.indexOfFeed(ranked)
	if i < 0 || f.feedIsCurrent() {
		return ranked
	}
	return slices.Concat(ranked[:i], ranked[i+1:], ranked[i:i+1])
}

// indexOfFeed returns the position of the server that this client follows, or -1.
func (f *Forwarder) indexOfFeed(servers []string) int {
	if f.cfg.Member != nil {
		return -1
	}
	return slices.Index(servers, f.feeds.localServer())
}

// feedIsCurrent reports whether that server knows a leader, and the copy is not behind.
func (f *Forwarder) feedIsCurrent() bool { return f.Leader() != "" && !f.local.isBehind() }
