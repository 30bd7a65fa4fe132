// Package update evaluates dynamic updates (RFC 2136). It is pure: it takes a message, a zone and a snapshot, and
// returns one raft command or a refusal.
package update
