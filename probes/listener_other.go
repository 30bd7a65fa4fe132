//go:build !linux

package probes

// newSocketTable returns nil: only Linux can look up listening sockets.
func newSocketTable() socketTable { return nil }
