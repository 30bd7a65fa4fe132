// Package server carries DNS messages over UDP, TCP, TLS, HTTPS and QUIC. It owns the sockets, the connection limits
// and the timeouts. It passes each query to a [dns.Cache], and on a miss to [dns.Handler.ServeWire].
//
// DESIGN.md has the invariants.
package server
