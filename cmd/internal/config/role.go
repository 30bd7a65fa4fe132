package config

import "fmt"

// role settles what the agent is in its cluster.
func (b *builder) role() {
	c := &b.cfg
	b.expect, c.BootstrapExpect = c.BootstrapExpect, 0
	switch n := b.expect; {
	case n == 0:
	case n < 0:
		b.problem("bootstrap_expect", "%d is negative", n)
	case b.given("bootstrap") && c.Bootstrap:
		b.problem("bootstrap_expect", "contradicts bootstrap, which creates a cluster of only this server; set one of them")
	case n == 1:
		c.Bootstrap = true
	case c.DevMode:
		b.problem("bootstrap_expect", "%d: with -dev the agent is a cluster by itself", n)
	default:
		c.BootstrapExpect = n
		b.warnCount(n)
	}
	if c.DevMode && !c.Server {
		b.problem("server", "with -dev the agent is a server")
	}
	if c.DevMode && !c.Bootstrap {
		b.problem("bootstrap", "with -dev the agent is a cluster by itself")
	}
	if b.given("server") { // else flags may still say
		b.clientProblems()
	}
}

// warnCount tells what a number of servers is worth.
func (b *builder) warnCount(n int) {
	switch {
	case n == 2:
		b.warn("bootstrap_expect is 2: a cluster of two servers stops when either of them fails; use 3")
	case n%2 == 0:
		b.warn(fmt.Sprintf("bootstrap_expect is %d: %d servers tolerate no more failures than %d", n, n, n-1))
	}
}

// clientProblems refuses to a client what servers alone do.
func (b *builder) clientProblems() {
	c := &b.cfg
	if c.Server || b.broken("server") {
		return
	}
	if c.Bootstrap && b.given("bootstrap") {
		b.problemOnce("bootstrap", "only a server can create a cluster (-server)")
	}
	if b.expect > 0 {
		b.problemOnce("bootstrap_expect", "only servers can create a cluster (-server)")
	}
}

// complete fills in what the machine determines, and insists on what an agent cannot start without.
func (b *builder) complete(o LoadOptions) {
	c := &b.cfg
	if c.DataDir == "" && !c.DevMode && !b.broken("data_dir") {
		b.problem("data_dir", "is missing: set the directory for the agent's state (-data-dir), or use -dev to keep the state in memory")
	}
	b.clientProblems()
	if len(c.Gossip.LAN.Join) == 0 && !c.Bootstrap && !b.broken("retry_join") && !b.broken("start_join") {
		b.warn("retry_join is not set: this agent waits until another one joins it")
	}
	b.nodeName(o.Hostname)
	b.hostAddrs(o.HostAddrs)
	b.uiDir()
	b.doorFiles()
}
