package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const bridgeTemplate = `{{ GetInterfaceIP "docker0" }}`

// loadWithBridge loads a text in which BRIDGE stands for a template that gives *bridge.
func loadWithBridge(t *testing.T, bridge *string, text string) Config {
	t.Helper()
	text = strings.ReplaceAll(text, "BRIDGE", strings.ReplaceAll(bridgeTemplate, `"`, `\"`))
	evaluate := func(template string) (string, error) {
		return strings.ReplaceAll(template, bridgeTemplate, *bridge), nil
	}

	cfg, err := Load(LoadOptions{Dev: true, Texts: []string{text}, Template: evaluate})
	if err != nil {
		t.Fatal(err)
	}

	return cfg
}

func describeListeners(c *Config) string {
	return fmt.Sprintf("dns %v http %v", slices.Concat(c.DNSListen(), c.DNSContainerListen()), c.HTTPListen())
}

func TestTemplateThatGivesItsAddressLate(t *testing.T) {
	for name, c := range map[string]struct{ text, before, after, waitsFor string }{
		"beside an address": {
			text:     `{"addresses": {"dns": "127.0.0.1 BRIDGE"}}`,
			before:   "dns [127.0.0.1:8600] http [127.0.0.1:8500]",
			after:    "dns [127.0.0.1:8600 172.17.0.1:8600] http [127.0.0.1:8500]",
			waitsFor: "addresses.dns",
		},
		"alone, it does not fall back to client_addr": {
			text:     `{"client_addr": "0.0.0.0", "addresses": {"http": "BRIDGE"}}`,
			before:   "dns [0.0.0.0:8600] http []",
			after:    "dns [0.0.0.0:8600] http [172.17.0.1:8500]",
			waitsFor: "addresses.http",
		},
		"as client_addr, in brackets": {
			text:     `{"client_addr": "[BRIDGE]"}`,
			before:   "dns [] http []",
			after:    "dns [172.17.0.1:8600] http [172.17.0.1:8500]",
			waitsFor: "client_addr",
		},
		"an address that is also written out": {
			text:     `{"addresses": {"dns": "172.17.0.1 BRIDGE"}}`,
			before:   "dns [172.17.0.1:8600] http [127.0.0.1:8500]",
			after:    "dns [172.17.0.1:8600] http [127.0.0.1:8500]",
			waitsFor: "addresses.dns",
		},
		"for containers": {
			text:     `{"addresses": {"dns_containers": "BRIDGE"}}`,
			before:   "dns [127.0.0.1:8600] http [127.0.0.1:8500]",
			after:    "dns [127.0.0.1:8600 172.17.0.1:53] http [127.0.0.1:8500]",
			waitsFor: "addresses.dns_containers",
		},
		"for a port that is off": {
			text:   `{"addresses": {"https": "BRIDGE"}}`,
			before: "dns [127.0.0.1:8600] http [127.0.0.1:8500]",
			after:  "dns [127.0.0.1:8600] http [127.0.0.1:8500]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bridge := ""
			running := loadWithBridge(t, &bridge, c.text)

			bridge = "172.17.0.1"
			later, err := running.WithCurrentAddrs()
			if err != nil {
				t.Fatal(err)
			}

			if got := describeListeners(&running); got != c.before {
				t.Errorf("without the bridge: %s, want %s", got, c.before)
			}
			var want []EmptyTemplate
			if c.waitsFor != "" {
				want = []EmptyTemplate{{c.waitsFor, bridgeTemplate}}
			}
			if got := running.EmptyTemplates(); !slices.Equal(got, want) {
				t.Errorf("it waits for %v, want %v", got, want)
			}
			if got := describeListeners(&later); got != c.after || len(later.EmptyTemplates()) > 0 {
				t.Errorf("with the bridge: %s and %v, want %s", got, later.EmptyTemplates(), c.after)
			}

			reloaded := loadWithBridge(t, &bridge, c.text)
			if waiting := KeepFixed(&running, &reloaded); len(waiting) > 0 {
				t.Errorf("a reload asks for a restart for %v", waiting)
			}
		})
	}
}

func TestAnotherTemplateNeedsARestart(t *testing.T) {
	bridge := ""
	running := loadWithBridge(t, &bridge, `{"addresses": {"dns": "127.0.0.1"}}`)
	next := loadWithBridge(t, &bridge, `{"addresses": {"dns": "127.0.0.1 BRIDGE"}}`)

	waiting := KeepFixed(&running, &next)

	if !slices.Equal(waiting, []string{"addresses.dns"}) || next.HasListenTemplates() {
		t.Errorf("%v wait for a restart, and the template applies: %v", waiting, next.HasListenTemplates())
	}
}

func TestLateAddressPassesTheRulesOfAStart(t *testing.T) {
	bridge := ""
	running := loadWithBridge(t, &bridge, `{"addresses": {"http": "BRIDGE"}, "ports": {"http": 8600}}`)

	bridge = "127.0.0.1"
	if _, err := running.WithCurrentAddrs(); err == nil || !strings.Contains(err.Error(), "port 8600 is also ports.dns") {
		t.Errorf("a clash of ports: %v", err)
	}

	bridge = "8.8.8.8"
	later, err := running.WithCurrentAddrs()
	const warning = "HTTP listens on 8.8.8.8:8600: everyone who can reach this machine may use it"
	if err != nil || !slices.Contains(later.Warnings, warning) {
		t.Errorf("a public address: %v, warnings %q", err, later.Warnings)
	}
}
