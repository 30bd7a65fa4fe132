// Package httpapi is the HTTP server. It serves the part of Consul's API that muster supports, and a few routes of its own.
//
// This package owns the listeners. It applies the limit on connections per source, matches the path to a route, and
// checks the Host, cross-site and http_config rules. Everything else is in the packages below it:
//
//	internal/endpoint      forwarding, tokens and permissions, blocking reads, requests and responses
//	internal/acl           tokens, policies, roles
//	internal/agent         this agent's registrations, members, logs, metrics and readiness
//	internal/discovery     catalog, health, coordinates, events, prepared queries, transactions
//	internal/dnsadmin      DNS explanations, TSIG keys, dynamic records, DNSSEC
//	internal/kv            keys and sessions
//	internal/operator      raft, autopilot, gossip keys, datacenters, snapshots
//	internal/registration  what the two register endpoints share
//	convert                catalog rows to the JSON types of package api
//	filter                 ?filter expressions
//	ui                     the web UI and the manual
//
// To add a route, declare it with its placement and permission in a handler package. The tests then require a row for
// it in matrix_test.go, bad_routes_test.go, placement_test.go (unless it is local) and contrib/docs/reference/http.md.
package httpapi
