//go:build linux

package main

import (
	"time"

	"muster/catalog/stats"
)

// event is one row of the table.
type event struct {
	name  string
	limit time.Duration // for a dead instance in answers; 0 if none dies
	slow  bool          // it needs slow cables
	run   func(*cluster) figures
}

// figures are the measurements of an event.
type figures struct {
	dead, missing time.Duration
	back          time.Duration // until a host that returned is in all answers; 0 if none returns
}

const (
	second = time.Second
	// aftermath is how long answers are watched after the last fault. It exceeds the time in which a dead node loses its locks.
	aftermath = 14 * second
	backLimit = second
	// never is the limit for an instance that has left the answers before the measurement begins.
	never = time.Nanosecond
	// slack widens the limits. Each must still end before its event does, or an instance that stays would pass.
	slack = 6 * second
)

func events() []event {
	return []event{
		{name: "a host vanishes", limit: 2 * second, run: func(c *cluster) figures { return hostsVanish(c, c.clients[:1]) }},
		{name: "half the hosts vanish", limit: 2 * second, run: func(c *cluster) figures { return hostsVanish(c, c.clients[:clients/2]) }},
		{name: "a host vanishes just after its return", limit: 2 * second, run: vanishAfterReturn},
		{name: "hosts vanish with their server", limit: 3 * second, run: func(c *cluster) figures { return rackVanishes(c, c.busiestFollower()) }},
		{name: "hosts vanish with the leader", limit: 3 * second, run: func(c *cluster) figures { return rackVanishes(c, c.leader()) }},
		{name: "an agent freezes for 4 s", run: agentFreezes},
		{name: "an agent freezes for 4 s behind a firewall", run: agentFreezesBehindFirewall},
		{name: "an agent with 100 checks is starved", run: agentStarves},
		{name: "the servers stutter", run: serversStutter},
		{name: "an agent crashes and is back in 2 s", run: agentCrashes},
		{name: "all clients are cut from all servers for 3 s", limit: 2 * second, run: func(c *cluster) figures { return serversCutOff(c, 3*second) }},
		{name: "all clients are cut from all servers for 25 s", limit: 2 * second, run: func(c *cluster) figures { return serversCutOff(c, 25*second) }},
		{name: "port 8300 is blocked for 2 of 8 clients", limit: 2 * second, run: func(c *cluster) figures { return portBlocked(c, 2) }},
		{name: "port 8300 is blocked for 7 of 8 clients", limit: 2 * second, run: func(c *cluster) figures { return portBlocked(c, 7) }},
		{name: "all servers are down, and an instance dies", limit: 2 * second, run: instanceDiesWithoutServers},
		{name: "all servers are down, and a host dies", limit: 15 * second, run: hostDiesWithoutServers},
		{name: "a server loses its peers but keeps its clients", limit: 2 * second, run: serverLosesPeers},
		{name: "a host returns after a minute", limit: never, run: func(c *cluster) figures { return hostsReturn(c, c.clients[:1]) }},
		{name: "a server and two hosts return after a minute", limit: never, run: func(c *cluster) figures {
			return hostsReturn(c, []*host{c.clients[0], c.clients[1], c.busiestFollower()})
		}},
		{name: "20 % loss, and a host vanishes", limit: 3 * second, run: func(c *cluster) figures {
			return inBadNetwork(c, c.bridge.drop("ether type ip numgen random mod 100 < 20"))
		}},
		{name: "300 ms round trips, and a host vanishes", limit: 3 * second, slow: true, run: func(c *cluster) figures {
			c.bridge.delay.Store(int64(300 * time.Millisecond / 4)) // a round trip crosses four cables
			return inBadNetwork(c, nil)
		}},
		{name: "no UDP, and a host vanishes", limit: 3 * second, run: func(c *cluster) figures { return inBadNetwork(c, c.bridge.drop("ip protocol udp")) }},
	}
}

// measure waits for the aftermath, and measures on all hosts.
func (c *cluster) measure(began, died time.Time, dead ...*host) figures {
	c.sleep(aftermath)
	return figures{dead: answered(dead, died, c.all), missing: missing(without(c.clients, dead...), began, c.all)}
}

func hostsVanish(c *cluster, hosts []*host) figures {
	at := c.vanish(hosts...)
	return c.measure(at, at, hosts...)
}

func vanishAfterReturn(c *cluster) figures {
	h := c.clients[0]
	c.vanish(h)
	c.sleep(4 * second)
	c.heal()
	c.boot(h)
	c.awaitComplete()
	return hostsVanish(c, []*host{h})
}

func rackVanishes(c *cluster, server *host) figures {
	rack := append(c.followers(server), c.clients[0])
	return hostsVanish(c, append(rack[:min(len(rack), 3)], server))
}

func agentCrashes(c *cluster) figures {
	began := time.Now()
	c.clients[0].killAgent()
	c.sleep(2 * second)
	c.check(c.clients[0].startAgent())
	return c.measure(began, began)
}

// killInstances stops the backends of hosts.
func killInstances(hosts ...*host) time.Time {
	at := time.Now()
	for _, h := range hosts {
		h.stopBackend()
	}
	return at
}

// serversCutOff lets an instance die during the cut. The servers cannot know that before it ends, so their time counts
// from then.
func serversCutOff(c *cluster, length time.Duration) figures {
	began, dead := c.cut(c.servers, c.clients), c.clients[:1]
	c.sleep(second / 2)
	died := killInstances(dead...)
	c.sleep(length - second/2)
	healed := c.heal()
	f := c.measure(began, died, dead...)
	f.dead = max(answered(dead, died, c.clients), answered(dead, healed, c.servers))
	return f
}

// portBlocked lets an instance die on a host without a server, and one on a host that has one.
func portBlocked(c *cluster, n int) figures {
	blocked := ports(c.clients[:n])
	c.check(c.bridge.drop("iifname "+blocked+" tcp dport 8300", "oifname "+blocked+" tcp sport 8300"))
	began, dead := time.Now(), []*host{c.clients[0], c.clients[clients-1]}
	c.sleep(12 * second)
	return c.measure(began, killInstances(dead...), dead...)
}

func instanceDiesWithoutServers(c *cluster) figures {
	began := c.vanish(c.servers...)
	c.sleep(3 * second)
	return c.measure(began, killInstances(c.clients[0]), c.clients[0])
}

func hostDiesWithoutServers(c *cluster) figures {
	began := c.vanish(c.servers...)
	c.sleep(3 * second)
	died := c.vanish(c.clients[0])
	c.sleep(10 * second)
	return c.measure(began, died, c.clients[0])
}

func serverLosesPeers(c *cluster) figures {
	server := c.busiestFollower()
	dead := append(without(c.clients, c.followers(server)...), c.clients[0])[0]
	began := c.cut([]*host{server}, c.servers)
	died := killInstances(dead)
	f := c.measure(began, died, dead)
	f.dead = answered([]*host{dead}, died, c.clients)
	return f
}

// hostsReturn cuts hosts off for a minute, in which another one vanishes. It measures on the hosts that stayed. Those
// that return count for healthy instances only, because their own copy has the dead one until they have a server.
func hostsReturn(c *cluster, away []*host) figures {
	dead, stayed := c.clients[clients-1], without(c.all, away...)
	c.cut(away, stayed)
	c.sleep(10 * second)
	c.vanish(dead)
	c.sleep(50 * second)
	c.vanished = append(c.vanished, without(away, c.servers...)...) // they have lost their locks
	healed := c.heal()
	c.cut([]*host{dead}, c.all)
	var connected time.Time
	for _, h := range without(away, c.servers...) {
		c.await("a server", func() bool { return h.stats().Flag(stats.FeedConnected) })
		connected = time.Now()
	}
	c.sleep(aftermath)
	return figures{
		dead: answered([]*host{dead}, healed, stayed), missing: missing(without(without(c.clients, away...), dead), healed, c.all),
		back: max(missing(without(away, c.servers...), connected, c.all), time.Nanosecond),
	}
}

func inBadNetwork(c *cluster, err error) figures {
	c.check(err)
	began := time.Now()
	c.sleep(15 * second)
	return c.measure(began, c.vanish(c.clients[0]), c.clients[0])
}
