//go:build !linux

package listeners

import (
	"context"
	"errors"
	"net/netip"
)

// Watch implements Host.
func (system) Watch(context.Context, func()) error { return errors.ErrUnsupported }

var errNotLinux = errors.New("only Linux has the bridges of containers")

// OfContainers implements server.Links.
func (Links) OfContainers() ([]int, error) { return nil, errNotLinux }

// Towards implements server.Links.
func (Links) Towards(netip.Addr) (int, error) { return 0, errNotLinux }
