//go:build linux

package main

import (
	"fmt"

	"muster/contrib/bench/names"
)

// zoneFile returns a zone with the names, records, TTLs and SOA values that muster serves for a set.
func zoneFile(set names.Set) []string {
	lines := []string{
		"$TTL 0",
		fmt.Sprintf("%s. SOA ns.%s. hostmaster.%s. 1 3600 600 86400 0", names.Domain, names.Domain, names.Domain),
		fmt.Sprintf("%s. NS ns.%s.", names.Domain, names.Domain),
		fmt.Sprintf("ns.%s. A 127.0.0.1", names.Domain),
	}
	for s := range set.Services {
		owner := set.QName(s)
		for _, i := range set.Of(s) {
			target := names.Target(i.Address)
			lines = append(lines,
				fmt.Sprintf("%s. A %s", owner, i.Address),
				fmt.Sprintf("%s. SRV 1 1 %d %s.", owner, names.Port, target),
				fmt.Sprintf("%s. A %s", target, i.Address))
		}
	}
	return lines
}

// knotConf returns a minimal configuration for Knot, with one worker, one zone and cookies.
func knotConf(dir, domain, zone string, port int) []string {
	return []string{
		"server:",
		fmt.Sprintf("  rundir: %q", dir),
		fmt.Sprintf("  listen: 127.0.0.1@%d", port),
		"  udp-workers: 1",
		"  tcp-workers: 1",
		"  background-workers: 1",
		"  automatic-acl: off",
		"log:",
		"  - target: stderr",
		"    any: warning",
		"database:",
		fmt.Sprintf("  storage: %q", dir),
		"template:",
		"  - id: default",
		"    global-module: mod-cookies",
		fmt.Sprintf("    storage: %q", dir),
		"    zonefile-sync: -1",
		"    zonefile-load: whole",
		"    journal-content: none",
		"    semantic-checks: off",
		"zone:",
		fmt.Sprintf("  - domain: %s", domain),
		fmt.Sprintf("    file: %q", zone),
	}
}

// outsideZone returns the zone of the upstream.
func outsideZone() []string {
	return []string{
		"$ORIGIN " + outsideDomain + ".", "$TTL 3600", "@ SOA ns hostmaster 1 3600 600 86400 600", "@ NS ns", "ns A 127.0.0.1",
		"* A 192.0.2.1", "*.alias CNAME db", "*.fleeting 0 A 192.0.2.1",
	}
}

// unboundConf returns a configuration for Unbound with one thread and without validation. It forwards all names.
func unboundConf(dir string, port int, upstream *server) []string {
	return []string{
		"server:",
		fmt.Sprintf("  interface: 127.0.0.1@%d", port),
		fmt.Sprintf("  directory: %q", dir),
		`  username: ""`,
		`  chroot: ""`,
		`  pidfile: ""`,
		"  use-syslog: no",
		`  module-config: "iterator"`,
		"  do-not-query-localhost: no",
		"forward-zone:",
		`  name: "."`,
		fmt.Sprintf("  forward-addr: 127.0.0.1@%d", upstream.port),
	}
}

// nsdConf returns a configuration for NSD with one process, one zone and minimal responses, like the other servers.
func nsdConf(o options, dir, zone string, port, dot int) []string {
	return []string{
		"server:",
		"  server-count: 1",
		"  ip-address: 127.0.0.1",
		fmt.Sprintf("  ip-address: 127.0.0.1@%d", dot),
		fmt.Sprintf("  port: %d", port),
		fmt.Sprintf("  tls-port: %d", dot),
		fmt.Sprintf("  tls-service-pem: %q", o.cert()),
		fmt.Sprintf("  tls-service-key: %q", o.key()),
		`  username: ""`,
		`  chroot: ""`,
		fmt.Sprintf("  zonesdir: %q", dir),
		fmt.Sprintf("  pidfile: %q", dir+"/nsd.pid"),
		`  database: ""`,
		fmt.Sprintf("  xfrdfile: %q", dir+"/xfrd.state"),
		fmt.Sprintf("  xfrdir: %q", dir),
		fmt.Sprintf("  zonelistfile: %q", dir+"/zone.list"),
		"  minimal-responses: yes",
		"  rrl-ratelimit: 0",
		"  tcp-count: 200",
		"remote-control:",
		"  control-enable: no",
		"zone:",
		fmt.Sprintf("  name: %s", names.Domain),
		fmt.Sprintf("  zonefile: %q", zone),
	}
}
