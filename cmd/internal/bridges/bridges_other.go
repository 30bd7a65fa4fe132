//go:build !linux

package bridges

import (
	"errors"
	"net/netip"
)

var errNotLinux = errors.New("only Linux has the bridges of containers")

// OfContainers implements server.Links.
func (Links) OfContainers() ([]int, error) { return nil, errNotLinux }

// Towards implements server.Links.
func (Links) Towards(netip.Addr) (int, error) { return 0, errNotLinux }

// KeptOut implements server.Links.
func (Links) KeptOut(netip.Addr) error { return nil }

// Asking returns the bridges whose containers ask at an address.
func Asking(netip.Addr, bool) ([]string, error) { return nil, errNotLinux }

// AsContainer calls visit in the place of a container on a bridge.
func AsContainer(string, func()) error { return errNotLinux }
