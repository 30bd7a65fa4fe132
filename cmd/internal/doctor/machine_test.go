package doctor

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/hostdns"
)

func listener(network, at string, pid int, program string) hostdns.Listener {
	return hostdns.Listener{Protocol: network, Addr: netip.MustParseAddrPort(at), User: "root", PID: pid, Program: program}
}

func TestEvaluatePorts(t *testing.T) {
	s := settings{
		DNSAddrs:    []string{"tcp://127.0.0.1:53", "udp://127.0.0.1:53"},
		HTTPAddrs:   []string{"tcp://127.0.0.1:8500", "unix:///run/muster.sock", "tcp://127.0.0.1:0"},
		RPCBindAddr: "tcp://10.0.0.1:8300", SerfBindAddrLAN: "tcp://10.0.0.1:8301",
	}
	wanted := s.ports()
	own := []hostdns.Listener{
		listener("tcp", "127.0.0.1:53", 1, "systemd"), listener("udp", "127.0.0.1:53", 1, "systemd"), listener("tcp", "127.0.0.1:8500", 7, "muster"),
		listener("tcp", "10.0.0.1:8300", 7, "muster"), listener("tcp", "10.0.0.1:8301", 7, "muster"), listener("udp", "10.0.0.1:8301", 7, "muster"),
	}
	hidden := make([]hostdns.Listener, len(own))
	for i, l := range own {
		hidden[i] = hostdns.Listener{Protocol: l.Protocol, Addr: l.Addr, User: "muster"}
	}
	stolen := append([]hostdns.Listener{listener("udp", "0.0.0.0:8301", 9, "consul")}, own[:5]...)
	for _, v := range []findingsCase{
		{"all its own", evaluateServedPorts(wanted, own), "ok 6 ports, all the agent's"},
		{"of another user", evaluateServedPorts(wanted, hidden), "ok 6 ports, all the agent's"},
		{"none listens", evaluateServedPorts(wanted, own[1:]), "FAIL nothing listens on tcp 127.0.0.1:53 (ports.dns)"},
		{"another does", evaluateServedPorts(wanted, stolen), "FAIL consul (pid 9) uses udp 10.0.0.1:8301 (ports.serf_lan)"},
		{"free", evaluateFreePorts(wanted, nil), "ok 6 ports to listen on, all free"},
		{"taken", evaluateFreePorts(wanted, []hostdns.Listener{listener("udp", "127.0.0.1:53", 9, "dnsmasq"), listener("tcp", "[::]:8300", 0, "")}),
			"FAIL a process of user root (only root sees which) uses tcp 10.0.0.1:8300 (ports.server)\nFAIL dnsmasq (pid 9) uses udp 127.0.0.1:53 (ports.dns)"},
	} {
		v.check(t)
	}
}

func TestListenerBlocks(t *testing.T) {
	for _, tc := range []struct {
		have, want string
		holds      bool
	}{
		{"127.0.0.1:53", "127.0.0.1:53", true}, {"127.0.0.53:53", "127.0.0.1:53", false}, {"127.0.0.1:54", "127.0.0.1:53", false},
		{"0.0.0.0:53", "127.0.0.1:53", true}, {"0.0.0.0:53", "[::1]:53", false}, {"[::]:53", "127.0.0.1:53", true}, {"[::]:53", "[::1]:53", true},
		{"127.0.0.1:53", "0.0.0.0:53", true}, {"127.0.0.1:53", "[::]:53", true}, {"[::1]:53", "0.0.0.0:53", false},
	} {
		l := listener("tcp", tc.have, 1, "")
		if got := l.Blocks("tcp", netip.MustParseAddrPort(tc.want)); got != tc.holds {
			t.Errorf("%s holds %s: %v", tc.have, tc.want, got)
		}
	}
}

func TestUnreachableAddrs(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = gone.Close()
	got := unreachableAddrs(t.Context(), []address{{"a", l.Addr().String()}, {"b", gone.Addr().String()}, {"c", l.Addr().String()}})
	if len(got) != 1 || got[0][0] != 'b' {
		t.Errorf("%q", got)
	}
}

func TestEvaluateClock(t *testing.T) {
	at := func(least, most time.Duration) *offsetRange { return &offsetRange{least, most} }
	near := at(-500*time.Millisecond, 500*time.Millisecond)
	for _, v := range []findingsCase{
		{"well", clockFacts{agent: near, leader: near, synced: syncOn, maxError: 3 * time.Millisecond}.evaluate(),
			"ok the agent's machine agrees; the leader's machine agrees; synchronized to 3ms"},
		{"a little", clockFacts{agent: near, leader: at(200*time.Millisecond, 1200*time.Millisecond)}.evaluate(),
			"ok the agent's machine agrees; the leader's machine is 200ms ahead of this one"},
		{"off", clockFacts{agent: near, leader: at(-9*time.Second, -8*time.Second)}.evaluate(), "warn the clock of the leader's machine is 8s behind this one"},
		{"bad", clockFacts{agent: at(time.Hour, time.Hour+time.Second)}.evaluate(), "FAIL the clock of the agent's machine is 1h0m0s ahead of this one"},
		{"not kept", clockFacts{agent: near, synced: syncOff}.evaluate(), "warn the agent's machine agrees; this machine does not synchronize its clock"},
		{"alone", clockFacts{synced: syncOn, maxError: time.Millisecond}.evaluate(), "ok synchronized to 1ms"},
		{"nothing", clockFacts{}.evaluate(), "skip neither the agent nor the system reports it"},
	} {
		v.check(t)
	}
}

func TestEvaluateLookups(t *testing.T) {
	const name, at = "n1.node.dc1.consul.", "127.0.0.1:53"
	one, two := lookup{addresses: []string{"10.0.0.1"}}, lookup{addresses: []string{"10.0.0.2"}}
	none := lookup{err: &net.DNSError{Err: "no such host", IsNotFound: true}}
	broken := lookup{err: &net.DNSError{Err: "timeout", Name: name, Server: at, IsTimeout: true}}
	for _, v := range []findingsCase{
		{"well", evaluateLookups(name, at, one, one), "ok " + name + " is 10.0.0.1, from the machine's resolver and from the agent"},
		{"not forwarded", evaluateLookups(name, at, one, none), "warn the machine's resolver does not find " + name + ", but the agent at " + at + " does"},
		{"no resolver", evaluateLookups(name, at, one, broken), "warn the machine's resolver does not answer for " + name + ": timeout"},
		{"another cluster", evaluateLookups(name, at, one, two), "FAIL for " + name + ", the machine's resolver answers 10.0.0.2, and the agent 10.0.0.1"},
		{"deaf agent", evaluateLookups(name, at, broken, one), "FAIL " + at + " does not answer: timeout"},
		{"not registered", evaluateLookups(name, at, none, none), "warn the agent does not know its own name, " + name},
	} {
		v.check(t)
	}
}

func TestEvaluateDisk(t *testing.T) {
	syncs := func(each ...time.Duration) []time.Duration { return each }
	const ms, gib = time.Millisecond, 1 << 30
	of := func(f diskFacts) diskFacts {
		f.dir = "/d"
		if f.syncs == nil && f.err == nil && f.syncErr == nil {
			f.syncs = syncs(2*ms, 3*ms, 90*ms)
		}
		return f
	}
	for _, v := range []findingsCase{
		{"well", of(diskFacts{free: 20 * gib, size: 40 * gib}).evaluate(), "ok /d has 20 GiB left, a write takes 3ms"},
		{"slow", of(diskFacts{free: 20 * gib, size: 40 * gib, syncs: syncs(60*ms, 70*ms, 80*ms)}).evaluate(), "warn a write takes 70ms"},
		{"stuck", of(diskFacts{free: 20 * gib, size: 40 * gib, syncs: syncs(ms, ms, 2000*ms)}).evaluate(),
			"FAIL a write took 2s: a server whose disk is that slow withdraws from the cluster"},
		{"filling", of(diskFacts{free: 900 << 20, size: 4 * gib}).evaluate(), "warn /d has 900 MiB left of 4096 MiB"},
		{"full", of(diskFacts{free: 10 << 20, size: 4 * gib}).evaluate(), "FAIL /d has 10 MiB left"},
		{"open", of(diskFacts{mode: 0o777}).evaluate(), "warn other users may write to /d (mode 0777), and replace files that the agent trusts"},
		{"root once", of(diskFacts{foreign: []string{"/d/raft"}}).evaluate(), "warn other users own /d/raft"},
		{"new", of(diskFacts{err: fs.ErrNotExist}).evaluate(), "warn /d does not exist"},
		{"not for us", of(diskFacts{err: fs.ErrPermission}).evaluate(), "warn /d cannot be read"},
		{"not to write", of(diskFacts{syncErr: fs.ErrPermission}).evaluate(), "warn /d cannot be read"},
		{"no space", of(diskFacts{syncErr: syscall.ENOSPC}).evaluate(), "FAIL /d is full: no space left on device"},
		{"broken", of(diskFacts{syncErr: errors.New("EIO")}).evaluate(), "FAIL /d cannot be written to: EIO"},
	} {
		v.check(t)
	}
}

func TestDamagedFilesAreFound(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "view", "dc1.damaged", "inner.damaged"), 0o700), os.MkdirAll(filepath.Join(dir, "raft", "damaged-20261219T194500.000Z", "wal"), 0o700), os.WriteFile(filepath.Join(dir, "node-id.damaged"), nil, 0o600),
		os.WriteFile(filepath.Join(dir, "node-id"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	found, err := damagedFiles(dir)
	_, missing := damagedFiles(filepath.Join(dir, "missing"))
	for _, v := range []findingsCase{
		{"two", evaluateFiles("/d", found, err), "warn the agent found 3 damaged files in /d, and runs without: node-id.damaged, raft/damaged-20261219T194500.000Z, view/dc1.damaged"},
		{"none", evaluateFiles("/d", nil, nil), "ok the agent found no damaged file in /d"},
		{"new", evaluateFiles("/d", nil, missing), "skip /d does not exist yet"},
		{"locked", evaluateFiles("/d", nil, fs.ErrPermission), "warn not known: permission denied"},
	} {
		v.check(t)
	}
}

// inspectDisk measures a real directory and leaves it unchanged.
func TestInspectDisk(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "raft", "wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	f := inspectDisk(t.Context(), dir)
	if f.err != nil || f.syncErr != nil || len(f.syncs) != syncWrites || f.size == 0 || len(f.foreign) != 0 {
		t.Errorf("%+v", f)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if f := inspectDisk(over, dir); f.syncErr != nil || len(f.syncs) != 0 {
		t.Errorf("when its time is over: %+v", f)
	}
	if f := inspectDisk(t.Context(), filepath.Join(dir, strconv.Itoa(1))); !errors.Is(f.err, fs.ErrNotExist) {
		t.Errorf("where there is none: %+v", f)
	}
}

func TestEvaluateDescriptors(t *testing.T) {
	for _, v := range []findingsCase{
		{"well", evaluateDescriptors(20, 65536), "ok 20 of 65536 are open"},
		{"few", evaluateDescriptors(20, 1024), "warn the agent may open only 1024"},
		{"many", evaluateDescriptors(60000, 65536), "warn 60000 of 65536 are open"},
		{"all", evaluateDescriptors(65530, 65536), "FAIL 65530 of 65536 are open: connections are about to be refused"},
	} {
		v.check(t)
	}
	text := []byte("# HELP a b\nprocess_max_fds 1.048576e+06\nx{pool=\"lan\"} 2\nx{pool=\"wan\"} 3\n")
	for series, want := range map[string]float64{"process_max_fds": 1048576, `x{pool="wan"}`: 3} {
		if got, known := metricValue(text, series); !known || got != want {
			t.Errorf("%s is %v, %v", series, got, known)
		}
	}
	if _, known := metricValue(text, "process_max"); known {
		t.Error("a part of a name was taken for it")
	}
}
