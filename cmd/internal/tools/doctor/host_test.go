package doctor

import (
	"net/netip"
	"testing"
	"time"

	"muster/catalog/pkg/timesync"
	"muster/cmd/internal/tools/hostdns"
	"muster/metrics"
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

func TestEvaluateClock(t *testing.T) {
	at := func(lo, hi time.Duration) *offsetRange { return &offsetRange{lo, hi} }
	near := at(-500*time.Millisecond, 500*time.Millisecond)
	for _, v := range []findingsCase{
		{"well", clockFacts{agent: near, leader: near, synced: timesync.On, maxError: 3 * time.Millisecond}.evaluate(),
			"ok the agent's machine agrees; the leader's machine agrees; synchronized to 3ms"},
		{"a little", clockFacts{agent: near, leader: at(200*time.Millisecond, 1200*time.Millisecond)}.evaluate(),
			"ok the agent's machine agrees; the leader's machine is 200ms ahead of this one"},
		{"off", clockFacts{agent: near, leader: at(-9*time.Second, -8*time.Second)}.evaluate(), "warn the clock of the leader's machine is 8s behind this one"},
		{"bad", clockFacts{agent: at(time.Hour, time.Hour+time.Second)}.evaluate(), "FAIL the clock of the agent's machine is 1h0m0s ahead of this one"},
		{"servers", clockFacts{servers: []serverClock{{"s2", time.Second, "the agent's"}}}.evaluate(), "ok server s2 agrees"},
		{"a leader that is off", clockFacts{agent: near, leader: near, servers: []serverClock{{"s2", -time.Hour, "the agent's"}, {"s3", 0, "the agent's"}}}.evaluate(),
			"FAIL the clock of server s2 is 1h0m0s behind the agent's"},
		{"1970", clockFacts{servers: []serverClock{{"s2", 499626 * time.Hour, "the agent's"}}}.evaluate(),
			"FAIL the clock of server s2 is 57 years ahead of the agent's"},
		{"all differ alike", clockFacts{servers: []serverClock{{"s2", -720 * time.Hour, "the agent's"}, {"s3", time.Second - 720*time.Hour, "the agent's"}}}.evaluate(),
			"FAIL the clocks of the servers s2, s3 are 30 days behind the agent's"},
		{"behind, and no server answers", clockFacts{agent: near, issued: "2026-12-30T18:38:31Z"}.evaluate(),
			"FAIL the agent's certificate begins only at 2026-12-30T18:38:31Z, so its clock is behind, or the issuer's was ahead"},
		{"not kept", clockFacts{agent: near, synced: timesync.Off}.evaluate(), "warn the agent's machine agrees; this machine does not synchronize its clock"},
		{"alone", clockFacts{synced: timesync.On, maxError: time.Millisecond}.evaluate(), "ok synchronized to 1ms"},
		{"nothing", clockFacts{}.evaluate(), "skip neither the agent nor the system reports it"},
	} {
		v.check(t)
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
	lan, wan := map[string]string{"pool": "lan"}, map[string]string{"pool": "wan"}
	values := []metrics.Value{{Name: "x", Labels: lan, Value: 2}, {Name: "x", Labels: wan, Value: 3}}
	if got, known := metricValue(values, "x", wan); !known || got != 3 {
		t.Errorf("x of the WAN pool is %v, %v", got, known)
	}
	if _, known := metricValue(values, "x", nil); known {
		t.Error("a series with other labels matched")
	}
}
