//go:build !linux

package atomicfile

import "os"

// syncTogether does nothing, because only Linux can sync one file system and wait for it.
func syncTogether([]*os.File) (bool, error) { return false, nil }
