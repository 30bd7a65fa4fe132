package listeners

import (
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestContainerLinks(t *testing.T) {
	const loopback, bridge = 1, 2
	port := func(name string) netlink.LinkAttrs {
		return netlink.LinkAttrs{Index: 3, Name: name, MasterIndex: bridge}
	}

	for name, c := range map[string]struct {
		port     netlink.Link
		admitted bool
	}{
		"a bridge without ports":              {&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 3, Name: "eth0"}}, true},
		"a bridge with a container":           {&netlink.Veth{LinkAttrs: port("veth1a2b3c4")}, true},
		"a bridge with the host's card":       {&netlink.Device{LinkAttrs: port("eth0")}, false},
		"a bridge with a tunnel":              {&netlink.Vxlan{LinkAttrs: port("vxlan0")}, false},
		"a bridge with the tap of a VPN":      {&netlink.Tuntap{LinkAttrs: port("tap0")}, false},
		"a bridge with the uplink of a guest": {&netlink.Veth{LinkAttrs: port("eth0")}, false},
	} {
		want := []int{loopback}
		if c.admitted {
			want = append(want, bridge)
		}

		got := containerLinks([]netlink.Link{
			&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: loopback, Name: "lo", RawFlags: unix.IFF_LOOPBACK}},
			&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: bridge, Name: "br0"}},
			c.port,
		})

		if !slices.Equal(got, want) {
			t.Errorf("%s: got the interfaces %v, want %v", name, got, want)
		}
	}
}
