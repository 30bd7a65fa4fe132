// Package rpc carries requests from agents to servers. Writes go to the leader, reads ask the leader for the index to
// wait for, clients follow a feed of catalog changes, and HTTP requests are proxied.
//
// [Server] answers on the server port, and [Forwarder] is its client. DESIGN.md says what is retried and why.
package rpc
