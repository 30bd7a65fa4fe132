// Package leader runs the duties of a datacenter's raft leader.
//
// It reconciles the catalog's nodes and the raft configuration with gossip. It runs the timers that the deterministic
// state cannot have: sessions, lock delays, guards, tokens, DNS records and zone keys. Timers that count durations
// restart when the leader changes, so they can be late but never early.
//
// [Founder] runs on every server, and bootstraps a new cluster.
package leader
