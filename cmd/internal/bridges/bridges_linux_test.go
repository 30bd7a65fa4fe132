package bridges

import (
	"errors"
	"slices"
	"strings"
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

func TestKeptOut(t *testing.T) {
	const bridge, elsewhere = 2, 9
	tap := &netlink.Tuntap{LinkAttrs: netlink.LinkAttrs{Index: 3, Name: "tap0", MasterIndex: bridge}}
	veth := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Index: 3, Name: "veth1", MasterIndex: bridge}}

	for name, c := range map[string]struct {
		bridge string
		port   netlink.Link
		holder int
		want   string
	}{
		"the bridge with the address has a container": {"docker0", veth, bridge, ""},
		"the bridge with the address has a tap":       {"docker0", tap, bridge, "the bridge docker0 has the port tap0"},
		"another bridge of Docker has a tap":          {"br-0123456789ab", tap, elsewhere, "br-0123456789ab has the port tap0"},
		"a bridge of virtual machines has a tap":      {"virbr0", tap, elsewhere, ""},
	} {
		links := []netlink.Link{&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: bridge, Name: c.bridge}}, c.port}

		err := keptOut(links, c.holder)

		if errors.Is(err, ErrKeptOut) != (c.want != "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
