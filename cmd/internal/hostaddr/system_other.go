//go:build !linux

package hostaddr

import (
	"fmt"
	"net"
)

// listAddrs knows less than on Linux: nothing about leases, temporary addresses, or the ports of a bridge.
func listAddrs() ([]listedAddr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}

	var listed []listedAddr
	for _, i := range interfaces {
		addrs, err := i.Addrs()
		if err != nil {
			return nil, fmt.Errorf("list the addresses of %s: %w", i.Name, err)
		}

		on := link{
			name:     i.Name,
			loopback: i.Flags&net.FlagLoopback != 0,
			tunnel:   i.Flags&net.FlagPointToPoint != 0,
			down:     i.Flags&net.FlagRunning == 0,
		}
		for _, a := range addrs {
			network, isIP := a.(*net.IPNet)
			if !isIP {
				continue
			}
			if prefix, valid := prefixOf(network); valid {
				listed = append(listed, listedAddr{prefix: prefix, link: on})
			}
		}
	}
	return listed, nil
}
