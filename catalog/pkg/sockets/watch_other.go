//go:build !linux

package listeners

import (
	"context"
	"errors"
)

// Watch implements Host.
func (system) Watch(context.Context, func()) error { return errors.ErrUnsupported }
