//go:build !linux

package sockets

import (
	"context"
	"errors"
)

// WatchHost fails, because only Linux announces the changes of its interfaces here.
func WatchHost(context.Context, func()) error { return errors.ErrUnsupported }
