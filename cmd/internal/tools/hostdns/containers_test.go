package hostdns

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"strings"
	"testing"

	"muster/cmd/internal/bridges"
)

// hostWith returns a host with the agent's directory, dnsmasq as its resolver, and further files.
func hostWith(t *testing.T, files map[string]string) *Host {
	all := map[string]string{"/etc/muster.d/enrolment.json": "{}", resolvConfPath: "nameserver 127.0.0.1\n"}
	maps.Copy(all, files)

	return newHost(t, all)
}

func agentAt(addr string, recursors ...string) AgentDNS {
	return AgentDNS{Known: true, Addrs: []netip.AddrPort{netip.MustParseAddrPort(addr)}, Recursors: recursors}
}

const dockerd, podman = "/usr/sbin/dockerd", "/usr/bin/podman"

func TestContainerPlan(t *testing.T) {
	usual := agentAt("127.0.0.1:8600")
	for name, c := range map[string]struct {
		files     map[string]string
		agent     AgentDNS
		listeners []Listener

		agentGets    string // part of the agent's file
		agentLacks   string
		writesDocker bool
		step         string // part of what is left to do
		refused      string
	}{
		"Docker as installed": {
			files: map[string]string{dockerd: "", "/etc/default/docker": `#DOCKER_OPTS="--dns 8.8.8.8"`}, agent: usual,
			agentGets: "dns_containers = \"172.17.0.1\"\n}\ndns_config {\n  recursor_file = \"/etc/resolv.conf\"", writesDocker: true,
		},
		"systemd-resolved is asked for its servers": {
			files: map[string]string{dockerd: "", resolvConfPath: stubLink}, agent: usual,
			agentGets: resolvedUpstreams, writesDocker: true,
		},
		"an address that the agent gets later has no recursors for the network": {
			files: map[string]string{dockerd: ""}, agent: usual,
			agentGets: `recursor_networks = ["127.0.0.0/8", "::1/128"]`, writesDocker: true,
		},
		"the user's recursors stay alone": {
			files: map[string]string{dockerd: ""}, agent: agentAt("0.0.0.0:53", "192.0.2.53"),
			agentLacks: "recursor", writesDocker: true,
		},
		"a daemon.json of the user's, with its own bridge": {
			files: map[string]string{dockerd: "", daemonJSON: `{"bip": "10.9.0.1/24"}`}, agent: usual,
			agentGets: `"10.9.0.1"`, step: `add "dns": ["10.9.0.1"] to /etc/docker/daemon.json`,
		},
		"a daemon.json that has the address": {
			files: map[string]string{dockerd: "", daemonJSON: `{"dns": ["172.17.0.1"]}`}, agent: usual,
		},
		"a daemon.json with a second server, which would deny services": {
			files: map[string]string{dockerd: "", daemonJSON: `{"dns": ["172.17.0.1", "8.8.8.8"]}`}, agent: usual,
			step: `set "dns": ["172.17.0.1"]`,
		},
		"a flag, with which daemon.json would stop Docker": {
			files: map[string]string{dockerd: "", "/etc/default/docker": `DOCKER_OPTS="--dns=8.8.8.8"`}, agent: usual,
			step: "/etc/default/docker gives dockerd --dns",
		},
		"Docker chooses from pools, and is not running": {
			files: map[string]string{dockerd: "", daemonJSON: `{"default-address-pools": [{}]}`}, agent: usual,
			refused: "known only while Docker runs", step: "start Docker",
		},
		"Podman as installed": {
			files: map[string]string{podman: ""}, agent: usual, agentGets: `"10.88.0.1"`,
		},
		"Podman with another subnet": {
			files: map[string]string{podman: "", "/etc/containers/containers.conf": "[network]\ndefault_subnet = \"10.7.0.0/16\" # ours\n"},
			agent: usual, agentGets: `"10.7.0.1"`,
		},
		"Podman's own DNS has the gateway": {
			files: map[string]string{podman: "", dockerd: "", podmanNetwork: `{"dns_enabled": true}`}, agent: usual,
			agentGets: `"172.17.0.1"`, writesDocker: true,
		},
		"no engine": {agent: usual, refused: "no Docker", step: "addresses.dns_containers"},
		"recursors would serve the network": {
			files: map[string]string{dockerd: ""}, agent: agentAt("10.0.0.5:8600"),
			refused: "other hosts may use those too", step: "recursor_networks",
		},
		"recursors would serve the network through the socket unit": {
			files: func() map[string]string {
				files := withSocketUnit("nameserver 192.0.2.53\n", "ListenDatagram=10.0.0.5:53\n")
				files[dockerd] = ""
				return files
			}(),
			agent: usual, refused: "DNS on 10.0.0.5", step: "recursor_networks",
		},
		"nobody knows a recursor": {
			files: map[string]string{dockerd: ""}, agent: agentAt("127.0.0.1:53"),
			refused: "names only the agent", step: `set "recursors"`,
		},
		"dnsmasq has every address": {
			files: map[string]string{dockerd: ""}, agent: usual,
			listeners: []Listener{{Protocol: "udp", Addr: netip.MustParseAddrPort("0.0.0.0:53"), PID: 7, Program: "dnsmasq"}},
			refused:   "in use by dnsmasq (pid 7)", step: "bind-interfaces",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := NewContainerPlan(hostWith(t, c.files), c.agent, c.listeners)
			if err != nil {
				t.Fatal(err)
			}

			for what, pair := range map[string][2]string{"refusal": {p.Refused, c.refused}, "steps": {strings.Join(p.Steps, "; "), c.step}} {
				got, want := pair[0], pair[1]
				if !strings.Contains(got, want) || (got == "") != (want == "") {
					t.Errorf("%s: got %q, want %q", what, got, want)
				}
			}
			if p.Refused != "" {
				return
			}

			text := p.Files[0].Text
			if !strings.Contains(text, c.agentGets) || (c.agentLacks != "" && strings.Contains(text, c.agentLacks)) {
				t.Errorf("the agent's file should have %q and lack %q:\n%s", c.agentGets, c.agentLacks, text)
			}
			if p.ChangesDocker() != c.writesDocker {
				t.Errorf("daemon.json is written: %v, want %v", p.ChangesDocker(), c.writesDocker)
			}
		})
	}
}

func TestBridgeWithAPortToTheNetwork(t *testing.T) {
	for dns, refused := range map[string]bool{
		"127.0.0.1:53":    true,
		"172.17.0.1:8600": true,
		"172.17.0.1:53":   false, // an open socket answers the containers
	} {
		h := hostWith(t, map[string]string{dockerd: ""})
		h.keptOut = func(netip.Addr) error { return fmt.Errorf("%w: docker0 has tap0", bridges.ErrKeptOut) }

		p, err := NewContainerPlan(h, agentAt(dns, "192.0.2.53"), nil)
		if err != nil {
			t.Fatal(err)
		}

		if strings.Contains(p.Refused, "docker0 has tap0") != refused {
			t.Errorf("with DNS on %s the refusal is %q, want one: %v", dns, p.Refused, refused)
		}
	}
}

func TestAddressWithoutAGuardIsNoted(t *testing.T) {
	for dns, noted := range map[string]bool{
		"127.0.0.1:53":    false,
		"10.0.0.5:53":     false,
		"172.17.0.1:53":   true,
		"172.17.0.1:8600": true,
		"0.0.0.0:53":      true,
	} {
		p, err := NewContainerPlan(hostWith(t, map[string]string{dockerd: ""}), agentAt(dns, "192.0.2.53"), nil)
		if err != nil {
			t.Fatal(err)
		}

		if p.Refused != "" || strings.Contains(strings.Join(p.Notes, " "), dns+" has no guard") != noted {
			t.Errorf("with DNS on %s the refusal is %q and the notes are %q, want a note: %v", dns, p.Refused, p.Notes, noted)
		}
	}
}

func applyForContainers(t *testing.T, h *Host, agent AgentDNS, activation error) error {
	t.Helper()
	p, err := NewContainerPlan(h, agent, nil)
	if err != nil {
		t.Fatal(err)
	}

	return p.Apply(t.Context(), h, func(context.Context) error { return activation })
}

// undoContainers returns the files of the recipe that are left after an undo.
func undoContainers(t *testing.T, h *Host) (left string, err error) {
	t.Helper()
	files, planErr := PlanUndoContainers(h)
	if planErr != nil {
		t.Fatal(planErr)
	}
	for _, f := range files {
		err = errors.Join(err, h.Undo(f))
	}

	return recipeFiles(h), err
}

func recipeFiles(h *Host) string {
	return strings.Join(append(h.glob(agentPath), h.glob(daemonJSON+"*")...), " ")
}

func TestDockerIsNotPointedAtAnAgentThatFails(t *testing.T) {
	h := hostWith(t, map[string]string{dockerd: ""})
	failure := errors.New("no reload")

	err := applyForContainers(t, h, agentAt("127.0.0.1:8600"), failure)

	if left := recipeFiles(h); !errors.Is(err, failure) || left != "" {
		t.Errorf("got %v, and these files are left: %s", err, left)
	}
}

func TestSecondApplyKeepsItsRecursorFile(t *testing.T) {
	h := hostWith(t, map[string]string{dockerd: ""})
	agent := agentAt("127.0.0.1:8600")
	if err := applyForContainers(t, h, agent, nil); err != nil {
		t.Fatal(err)
	}

	agent.RecursorFile = resolvConfPath
	p, err := NewContainerPlan(h, agent, nil)
	if err != nil {
		t.Fatal(err)
	}

	for _, f := range p.Files {
		if f.Action != Keep {
			t.Errorf("%s %s, want keep", f.Action, f.Path)
		}
	}
}

func TestUndoForContainers(t *testing.T) {
	for name, c := range map[string]struct{ edit, left, refusal string }{
		"nothing was edited":             {},
		"Docker no longer has the agent": {edit: `{"debug": true}`, left: daemonJSON},
		"Docker still has the agent": {
			edit: `{"debug": true, "dns": ["172.17.0.1"]}`, left: agentPath + " " + daemonJSON, refusal: `Take 172.17.0.1 out of "dns"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := hostWith(t, map[string]string{dockerd: ""})
			err := applyForContainers(t, h, agentAt("127.0.0.1:8600"), nil)
			if err == nil && c.edit != "" {
				err = os.WriteFile(h.path(daemonJSON), []byte(c.edit), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}

			left, err := undoContainers(t, h)

			if left != c.left {
				t.Errorf("left are %q, want %q", left, c.left)
			}
			if (err == nil) != (c.refusal == "") || (err != nil && !strings.Contains(err.Error(), c.refusal)) {
				t.Errorf("got the error %v, want %q", err, c.refusal)
			}
		})
	}
}
