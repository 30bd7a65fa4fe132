package rpc

import "slices"

// servers returns the local servers to try.
//
// Gossip needs up to half a minute to notice that most servers of a small cluster are gone. If the survivor is recovered
// sooner, it has a new lineage, and is outvoted by the dead. So this agent does not wait for gossip once its own dials
// have failed at all of those.
func (f *Forwarder) servers() []string {
	usual := f.cfg.Servers()
	if f.cfg.Spares == nil || slices.ContainsFunc(usual, f.mayConnect) {
		return usual
	}
	return slices.Concat(usual, f.cfg.Spares())
}

// mayConnect reports whether the last dial to a local server has worked, or is too long ago to tell.
func (f *Forwarder) mayConnect(addr string) bool { return f.conns.lastFailure("", addr) == nil }

// order returns servers in the order in which to try them. A client begins with the server of its feed while that is
// current, because it has no such evidence about any other. Its preferred server may be cut off from its peers. The feed
// leaves such a server, but requests would return to it, because it still answers.
func (f *Forwarder) order(servers []string) []string {
	ordered := f.withCutOffLast(f.balancer.order(servers))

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
	return f.withCutOffLast(slices.Concat(ranked[:i], ranked[i+1:], ranked[i:i+1]))
}

// withCutOffLast moves the servers that are cut off from the leader to the end, even behind those that have just failed.
// After a short stall of the leader, the others all count as failed. The cut-off server does not, because it still answers.
// It would get every request for the next ten seconds, and fail all that need the leader.
//
// The order stays if this agent cannot connect to any other server. The cut-off one still serves stale reads, and a feed
// gives up after two silent servers, so it would never get to the last.
func (f *Forwarder) withCutOffLast(servers []string) []string {
	if f.cfg.CutOff == nil {
		return servers
	}

	cutOff := f.cfg.CutOff()
	if len(cutOff) == 0 {
		return servers
	}

	var first, last []string
	for _, addr := range servers {
		if slices.Contains(cutOff, addr) {
			last = append(last, addr)
		} else {
			first = append(first, addr)
		}
	}

	if !slices.ContainsFunc(first, f.mayConnect) {
		return servers
	}
	return append(first, last...)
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
