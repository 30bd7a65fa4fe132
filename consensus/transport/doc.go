// Package transport multiplexes raft and RPC on the server port, in plaintext or over TLS.
//
// The first byte of a connection selects the protocol. The connection then belongs to that protocol's [Layer], a
// net.Listener that can also dial. With TLS, the first byte announces TLS, and the protocol byte is the first one
// inside it.
package transport
