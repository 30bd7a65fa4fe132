package hostdns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"muster/cmd/internal/bridges"
)

func TestDockerLosesNoName(t *testing.T) {
	const servers = "Global: 127.0.0.1:8600\nLink 2 (eth0): 192.0.2.53\nLink 3 (wg0): 10.8.0.1\nLink 4 (docker0):\n"
	dnsmasq := map[string]string{resolvConfPath: "nameserver 127.0.0.1\n", dnsmasqMain: "server=/corp.test/10.8.0.1#5353\n"}

	for name, c := range map[string]struct {
		files      map[string]string
		vpnDomains string
		agentKnows string
		agentAddr  string
		recursors  []string
		networks   string
		blocked    []string
		untested   error

		step string // part of what is left to do; if empty, daemon.json is written
		note string
	}{
		"a plain host is told the cost": {networks: "bridge shop\n", note: "while the agent is stopped"},
		"a firewall":                    {blocked: []string{"docker0"}, step: `"ufw allow to 172.17.0.1 port 53"`, note: "left alone"},
		"a firewall, and a daemon.json of the user's": {
			files: map[string]string{daemonJSON: "{}"}, blocked: []string{"docker0"}, step: "ufw allow",
		},
		"a firewall before an address without a guard": {
			agentAddr: "0.0.0.0:53", recursors: []string{"192.0.2.53"}, blocked: []string{"docker0"}, step: "allow in on docker0",
		},
		"Docker is stopped": {untested: bridges.ErrNoBridge, note: "not known whether a firewall"},
		"Docker is stopped, behind ufw": {
			files: map[string]string{"/etc/ufw/ufw.conf": "ENABLED=yes\n"}, untested: bridges.ErrNoBridge, step: "start Docker",
		},
		"a VPN's domain":                             {vpnDomains: "~corp.test", step: `{"corp.test": ["10.8.0.1"]}`},
		"a VPN's domain on a further line":           {vpnDomains: "~10.in-addr.arpa\n    corp.test", step: `"corp.test"`},
		"a VPN's domain that the agent forwards":     {vpnDomains: "~eu.corp.test", agentKnows: "corp.test."},
		"a VPN for all names":                        {vpnDomains: "~.", step: `{"recursors": ["10.8.0.1"]}`},
		"recursors that do not know the LAN":         {recursors: []string{"198.51.100.53"}, step: `{"lan": ["192.0.2.53"]}`},
		"a domain of dnsmasq, which the agent asks":  {files: dnsmasq},
		"a domain of dnsmasq, which it does not ask": {files: dnsmasq, recursors: []string{"192.0.2.53"}, step: "10.8.0.1:5353"},
		"a macvlan network":                          {networks: "bridge shop\nmacvlan office\n", step: "network office"},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{dockerd: "", resolvConfPath: "nameserver 127.0.0.53\n", resolvedUpstreams: "nameserver 192.0.2.53\n"}
			maps.Copy(files, c.files)
			h := hostWith(t, files)
			h.forceLive = true

			agent := agentAt(cmp.Or(c.agentAddr, "127.0.0.1:8600"), c.recursors...)
			agent.Domains = []string{"consul.", c.agentKnows}
			outputs := map[string]string{
				"dns": servers, "network": c.networks,
				"domain": "Global: ~consul\nLink 2 (eth0): lan\nLink 3 (wg0): " + c.vpnDomains + "\nLink 4 (docker0):\n",
			}

			p, err := NewContainerPlan(h, agent, nil)
			if err != nil {
				t.Fatal(err)
			}
			p.CheckNames(t.Context(), h, func(_ context.Context, args ...string) (string, int, error) { return outputs[args[1]], 0, nil })
			err = p.Apply(t.Context(), h, func(ctx context.Context) error {
				p.CheckFirewall(ctx, h, bridgesThat(c.blocked, c.untested))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}

			if written := strings.Contains(h.text(daemonJSON), "dns"); written != (c.step == "") {
				t.Errorf("daemon.json is written: %v, with the steps %q", written, p.Steps)
			}
			if c.step != "" && (len(p.Steps) != 1 || !strings.Contains(p.Steps[0], c.step)) {
				t.Errorf("the steps are %q, want only one with %q", p.Steps, c.step)
			}
			if !strings.Contains(strings.Join(p.Notes, " "), c.note) {
				t.Errorf("the notes are %q, want %q", p.Notes, c.note)
			}
			if !h.exists(agentPath) {
				t.Error("the agent's file is missing, and --dns needs it")
			}
		})
	}
}

func bridgesThat(blocked []string, err error) BridgeTest {
	return func(context.Context, Engine) ([]string, error) { return blocked, err }
}

func TestAgentAsksDnsmasqAtTheAddressOfTheStub(t *testing.T) {
	h := hostWith(t, map[string]string{dockerd: "", resolvConfPath: "nameserver 127.0.0.53\n"})
	for program, want := range map[string]string{"dnsmasq": resolvConfPath, "systemd-resolve": resolvedUpstreams} {
		stub := Listener{Protocol: "udp", Addr: netip.MustParseAddrPort("127.0.0.53:53"), PID: 7, Program: program}
		p, err := NewContainerPlan(h, agentAt("127.0.0.1:8600"), []Listener{stub})
		if err != nil || !strings.Contains(p.Files[0].Text, recursorFileLine(want)) {
			t.Errorf("with %s the plan is %+v, %v; want recursors from %s", program, p, err, want)
		}
	}
}

func TestCheckContainers(t *testing.T) {
	const applied = `{"dns": ["172.17.0.1"]}`
	for name, c := range map[string]struct {
		docker, dnsmasq string
		deaf            bool // the agent has lost its address for containers
		blocked         []string
		untested        error
		ok              bool
		want            string
	}{
		"Docker asks another server": {docker: `{"dns": ["192.0.2.53"]}`, blocked: []string{"docker0"}, ok: true},
		"all is well":                {docker: applied, ok: true, want: "reach the agent"},
		"a firewall":                 {docker: applied, blocked: []string{"docker0"}, want: "ufw allow"},
		"a VPN":                      {docker: applied, dnsmasq: "server=/corp.test/10.8.0.1", want: "corp.test"},
		"the agent's file is gone":   {docker: applied, deaf: true, want: "does not listen"},
		"without root":               {docker: applied, untested: errors.New("needs root"), ok: true, want: "needs root"},
	} {
		t.Run(name, func(t *testing.T) {
			h := hostWith(t, map[string]string{daemonJSON: c.docker, daemonJSONCopy: applied, dnsmasqMain: c.dnsmasq})
			agent := agentAt("127.0.0.1:8600", "192.0.2.53")
			if !c.deaf {
				agent.ContainerAddrs = []netip.AddrPort{netip.MustParseAddrPort("172.17.0.1:53")}
			}

			r := &Report{OK: true}
			CheckContainers(t.Context(), r, h, nil, agent, bridgesThat(c.blocked, c.untested))

			if got := fmt.Sprint(r.Hops, r.Warnings); r.OK != c.ok || !strings.Contains(got, c.want) {
				t.Errorf("got %v and %s, want %v and %q", r.OK, got, c.ok, c.want)
			}
		})
	}
}
