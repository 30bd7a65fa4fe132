//go:build linux

package main

import (
	"context"
	"slices"
)

// row is a kind of name. The service web has 6 instances and big has 100, in both datacenters. Only dc2 has remote.
// See hostServices for the instances with host names.
type row struct {
	name, question string
	edns           bool // otherwise it is asked as glibc does
	far            bool // it needs dc2
	tcp            bool
	huge           bool   // its reply over TCP is too long for dnsperf
	invented       bool   // each query has a new ending of the first label
	empty          string // the code of a reply without records
}

// rows begins with the plain query that all cells are compared with.
var rows = []row{
	{name: "a", question: "web.service.consul A"},
	{name: "a100", question: "big.service.consul A"},
	{name: "dc2", question: "web.service.dc2.consul A", far: true},
	{name: "dc2-100", question: "big.service.dc2.consul A", far: true},
	{name: "template", question: "web.query.consul A"},
	{name: "failover", question: "remote.query.consul A", far: true},
	{name: "hostname", question: "hosted.service.consul A"},
	{name: "hostname-srv", question: "_hosted._tcp.service.consul SRV", edns: true},
	{name: "hosts40", question: "hosts40.service.consul A"},
	{name: "hosts100", question: "hosts100.service.consul A"},
	{name: "hosts600", question: "hosts600.service.consul A"},
	{name: "hosts40-srv", question: "hosts40.service.consul SRV", edns: true},
	{name: "hosts100-srv", question: "hosts100.service.consul SRV", edns: true},
	{name: "hosts100-tcp", question: "hosts100.service.consul SRV", edns: true, tcp: true},
	{name: "hosts600-tcp", question: "hosts600.service.consul SRV", huge: true},
	{name: "aliases-srv", question: "aliases.service.consul SRV", edns: true},
	{name: "ttl0", question: "fleeting.service.consul A"},
	{name: "in-hosts-file", question: "listed.service.consul A"},
	{name: "srv100", question: "big.service.consul SRV", edns: true},
	{name: "srv100-tcp", question: "big.service.consul SRV", edns: true, tcp: true},
	{name: "new6", question: "to-web.query.consul A", invented: true},
	{name: "new100", question: "to-big.query.consul A", invented: true},
	{name: "srv", question: "_web._tcp.service.consul SRV", edns: true},
	{name: "https", question: "web.service.consul HTTPS", edns: true},
	{name: "tags", question: "v1.blue.web.service.consul A"},
	{name: "port", question: "admin.port.web.service.consul A"},
	{name: "all-dcs", question: "web.service.all.dcs.consul A", far: true},
	{name: "nearest-dcs", question: "remote.service.nearest.dcs.consul A", far: true},
	{name: "near-agent", question: "near-agent.query.consul A"},
	{name: "near-ip", question: "near-ip.query.consul A"},
	{name: "browse", question: "_web._tcp.consul PTR", edns: true},
	{name: "instance", question: `web\.web-5._web._tcp.consul SRV`, edns: true},
	{name: "services", question: "_services._dns-sd._udp.consul PTR", edns: true},
	{name: "node", question: "web-5.node.consul A"},
	{name: "addr", question: "0a000001.addr.consul A"},
	{name: "ptr", question: "6.1.1.10.in-addr.arpa PTR"},
	{name: "ns", question: "consul NS"},
	{name: "soa", question: "consul SOA"},
	{name: "record", question: "www.consul A"},
	{name: "nodata", question: "web.service.consul AAAA", empty: "NOERROR"},
	{name: "unknown", question: "none.service.consul A", empty: "NXDOMAIN"},
	{name: "outside", question: "www." + outsideDomain + " A"},
	{name: "hosts-file", question: listedHost + " A"},
}

// state is a column of the matrix. Each gets a new estate.
type state struct {
	name     string
	consul   bool
	released bool     // it runs the last release
	enrolled bool     // by muster init; it has no dc2
	pair     bool     // dc1 has two servers
	signed   bool     // queries have DO
	settings object   // of all agents
	guard    object   // of all instances
	rows     []string // nil: all
	// enter changes a calm estate, and returns when the state shows.
	enter func(*estate, context.Context) error
}

var consulRows = []string{"a", "a100", "dc2", "dc2-100", "template", "failover", "hostname"}

var states = []state{
	{name: "calm"},
	{name: "release", released: true},
	{name: "no-servers", enter: (*estate).loseServer},
	{name: "knot", rows: []string{"a", "a100"}},
	{name: "consul", consul: true, rows: consulRows},
	{name: "consul-cache", consul: true, rows: consulRows, settings: object{"dns_config": object{"use_cache": true}}},
	{name: "enrolled", enrolled: true},
	{name: "token", enrolled: true, enter: (*estate).setDNSToken},
	{name: "signed", signed: true, enter: (*estate).sign},
	{name: "brake", guard: object{"BrakePercent": 50, "BrakeWindow": "1m"}, enter: (*estate).brake},
	{name: "slow-start", guard: object{"SlowStart": "10m"}, enter: (*estate).startSlowly},
	{name: "announced", enter: (*estate).announceFailures},
	{name: "two-servers", pair: true, rows: []string{"ns", "soa"}},
	{name: "no-majority", pair: true, enter: (*estate).loseMajority},
	{name: "restart", enter: (*estate).restartAlone},
	{name: "churn", enter: (*estate).churn},
}

// has reports whether the matrix has a cell.
func (s state) has(r row) bool {
	if s.rows != nil {
		return slices.Contains(s.rows, r.name)
	}
	if s.name == "announced" && r.name == "ns" {
		return false // gossip fails the only name server
	}
	return !s.enrolled || !r.far
}
