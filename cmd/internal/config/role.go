package config

import "fmt"

// role resolves the server and bootstrap settings.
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
	if b.given("server") { // otherwise a flag may still make it a server
		b.clientProblems()
	}
}

// warnCount warns about an even number of servers.
func (b *builder) warnCount(n int) {
	switch {
	case n == 2:
		b.warn("bootstrap_expect is 2: a cluster of two servers stops when either of them fails; use 3")
	case n%2 == 0:
		b.warn(fmt.Sprintf("bootstrap_expect is %d: %d servers tolerate no more failures than %d", n, n, n-1))
	}
}

// clientProblems refuses server-only settings on a client.
func (b *builder) clientProblems() {
	c := &b.cfg
	if c.Server || b.invalid("server") {
		return
	}
	if c.Bootstrap && b.given("bootstrap") {
		b.problemOnce("bootstrap", "only a server can create a cluster (-server)")
	}
	if b.expect > 0 {
		b.problemOnce("bootstrap_expect", "only servers can create a cluster (-server)")
	}
}

// complete resolves what depends on the machine, and checks what an agent needs to start.
func (b *builder) complete(o LoadOptions) {
	c := &b.cfg
	if c.DataDir == "" && !c.DevMode && !b.invalid("data_dir") {
		b.problem("data_dir", "is missing: set the directory for the agent's state (-data-dir), or use -dev to keep the state in memory")
	}
	b.clientProblems()
	if len(c.Gossip.LAN.Join) == 0 && !c.Bootstrap && !b.invalid("retry_join") && !b.invalid("start_join") {
		b.warn("retry_join is not set: this agent waits until another one joins it")
	}
	b.nodeName(o.Hostname)
	b.hostAddrs(o.HostAddrs)
	b.uiDir()
	b.checkTLSFiles()
}
