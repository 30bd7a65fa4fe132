//go:build !linux

package fdstore

import "os"

// send does nothing, because only Linux has systemd.
func send(_, _ string, _ []*os.File) error { return nil }
