// Package quicsock holds what the QUIC server and client share about opening sockets.
package quicsock

import "os"

// Quietly calls open, which opens a QUIC socket, and suppresses quic-go's warning on stderr about small kernel buffers.
// DNS does not need large ones.
func Quietly(open func()) {
	const key = "QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING"
	if _, set := os.LookupEnv(key); !set {
		_ = os.Setenv(key, "true") // cannot fail: the key is valid
		defer os.Unsetenv(key)     // keep it from child processes
	}
	open()
}
