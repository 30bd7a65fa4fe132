package hostdns

import (
	"net/netip"
	"testing"
)

// withSocketUnit returns the files of a host on which the socket unit is enabled.
func withSocketUnit(resolvConf, dropIn string) map[string]string {
	const unit = "/usr/lib/systemd/system/" + socketUnit
	return map[string]string{
		resolvConfPath: resolvConf,
		unit:           "[Socket]\nListenDatagram=127.0.0.1:53\n",
		"/etc/systemd/system/sockets.target.wants/" + socketUnit: "-> " + unit,
		"/etc/systemd/system/" + socketUnit + ".d/override.conf": "[Socket]\n" + dropIn,
	}
}

func TestAsksOnly(t *testing.T) {
	const local = "nameserver 127.0.0.1\n"
	plain := func(text string) map[string]string { return map[string]string{resolvConfPath: text} }
	for name, c := range map[string]struct {
		files     map[string]string
		listening string
		want      bool
	}{
		"its address":              {plain(local), "127.0.0.1:53", true},
		"no server, so loopback":   {plain(""), "127.0.0.1:53", true},
		"all addresses":            {plain(local + "nameserver ::1\n"), "[::]:53", true},
		"a second server":          {plain(local + "nameserver 192.0.2.1\n"), "0.0.0.0:53", false},
		"another port":             {plain(local), "127.0.0.1:8600", false},
		"systemd-resolved":         {plain("nameserver 127.0.0.53\n"), "[::]:53", false},
		"the socket unit":          {withSocketUnit(local, ""), "127.0.0.1:8600", true},
		"a socket unit that moved": {withSocketUnit(local, "ListenDatagram=\nListenDatagram=127.0.0.2:53\n"), "127.0.0.1:8600", false},
	} {
		if got := newHost(t, c.files).AsksOnly([]netip.AddrPort{netip.MustParseAddrPort(c.listening)}); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestDetectKnowsSocketUnit(t *testing.T) {
	d, err := Detect(newHost(t, withSocketUnit("nameserver 127.0.0.1\n", "")), nil)
	if err != nil || d.Kind != Resolvconf {
		t.Errorf("%v, %v", d, err)
	}
}

func TestOwnerIsNotSystemdIfShared(t *testing.T) {
	programs := map[int]string{1: systemd, 70: "muster", 80: "muster"}
	for _, order := range [][]int{{1, 70, 80}, {80, 1, 70}, {70, 80, 1}} {
		var l Listener
		for _, pid := range order {
			l.noteOwner(pid, programs[pid])
		}
		if l.PID != 70 {
			t.Errorf("%v: the owner is %s", order, &l)
		}
	}
}
