package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// With "::", an agent advertises an address that the others can reach, or waits for one.
func TestAdvertiseAddrForWildcard(t *testing.T) {
	for _, c := range []struct {
		name    string
		bind    string // default "::"
		host    []string
		join    []string
		also    string // more keys
		want    string
		altAddr string
		problem string
		waits   string
	}{
		{name: "only public IPv6", host: []string{"2001:db8::5"}, want: "2001:db8::5"},
		{name: "private before public", host: []string{"2001:db8::5", "fd00::5"}, want: "fd00::5"},
		{name: "only IPv4", host: []string{"10.0.0.5"}, want: "10.0.0.5"},
		{name: "only public IPv4", host: []string{"8.8.8.8"}, want: "8.8.8.8"},
		{name: "public IPv4 beside IPv6", host: []string{"8.8.8.8", "fd00::5"}, want: "fd00::5", altAddr: "8.8.8.8"},
		{name: "none", want: "127.0.0.1"},
		{name: "both, and no join address", host: []string{"10.0.0.5", "fd00::5"}, want: "10.0.0.5", altAddr: "fd00::5"},
		{name: "both, and names", host: []string{"10.0.0.5", "2001:db8::5"}, join: []string{"m.example"}, want: "10.0.0.5", altAddr: "2001:db8::5"},
		{name: "both, and both to join", host: []string{"10.0.0.5", "fd00::5"}, join: []string{"10.0.0.1", "fd00::1"}, want: "10.0.0.5", altAddr: "fd00::5"},
		{name: "IPv6 to join", host: []string{"10.0.0.5", "172.17.0.1", "fd00::5"}, join: []string{"[fd00::1]:8301", "m.example"}, want: "fd00::5"},
		{name: "IPv4 to join", host: []string{"10.0.0.5", "2001:db8::5"}, join: []string{"10.0.0.1:8301", "10.0.0.2"}, want: "10.0.0.5", altAddr: "2001:db8::5"},
		{name: "a cloud to join", host: []string{"10.0.0.5", "2001:db8::5"}, join: []string{"provider=aws tag_key=a tag_value=b"}, want: "10.0.0.5", altAddr: "2001:db8::5"},
		{name: "a cloud's IPv6 to join", host: []string{"10.0.0.5", "2001:db8::5"}, join: []string{"provider=aws addr_type=public_v6"}, want: "2001:db8::5", altAddr: "10.0.0.5"},
		{name: "IPv6 to join, several to advertise", host: []string{"10.0.0.5", "fd01::6", "fd00::5"}, join: []string{"fd00::1"}, want: "fd00::5", altAddr: "10.0.0.5"},
		{name: "several, and no join address", host: []string{"10.0.0.5", "10.1.0.5"},
			problem: "advertise_addr: is missing, and the host has several addresses that fit equally well: 10.0.0.5, 10.1.0.5. Choose one with -advertise"},
		{name: "IPv6 to join, one of several stated", host: []string{"10.0.0.5", "fd00::5", "fd00::6"}, join: []string{"fd00::1"}, also: `, "advertise_addr_ipv6": "fd00::6"`, want: "fd00::6", altAddr: "10.0.0.5"},
		{name: "stated", host: []string{"10.0.0.5", "10.0.0.6", "fd00::5"}, also: `, "advertise_addr": "fd00::5", "advertise_addr_ipv4": "10.0.0.6"`, want: "fd00::5", altAddr: "10.0.0.6"},
		{name: "IPv6 to join without any", host: []string{"10.0.0.5"}, join: []string{"fd00::1"},
			waits: "the host has no route to fd00::1"},
		{name: "all of IPv4", bind: "0.0.0.0", host: []string{"10.0.0.5", "fd00::5"}, join: []string{"10.0.0.1"}, want: "10.0.0.5"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bind := c.bind
			if bind == "" {
				bind = "::"
			}
			opts := onHost(c.host...)
			opts.Flags = map[string]any{"data_dir": "d", "retry_join": c.join}
			opts.Texts = []string{`{"bind_addr": "` + bind + `", "encrypt": "` + testKey + `"` + c.also + `}`}
			cfg, err := Load(opts)
			if c.problem != "" {
				if err == nil || err.Error() != c.problem {
					t.Errorf("%v (%v), want %s", err, cfg.AdvertiseAddr, c.problem)
				}
				return
			}
			if cfg.NoAddress != c.waits {
				t.Errorf("waits because %q, want %q", cfg.NoAddress, c.waits)
			}
			if cfg.Waits() {
				return
			}
			if err != nil || cfg.AdvertiseAddr.String() != c.want || cfg.BindAddr.String() != bind || addrOrEmpty(cfg.OtherFamilyAddr) != c.altAddr {
				t.Errorf("bind %v, advertise %v and %v, %v; want %s and %s", cfg.BindAddr, cfg.AdvertiseAddr, cfg.OtherFamilyAddr, err, c.want, c.altAddr)
			}
		})
	}
}

func TestJoinAddressesMoveAWildcardToTheOtherFamily(t *testing.T) {
	opts := onHost("10.0.0.5", "fd00::5")
	dataDir := t.TempDir()
	for _, step := range []struct{ join, want string }{
		{"10.0.0.1", "10.0.0.5"}, {"fd00::1 10.0.0.1", "10.0.0.5"}, {"fd00::1", "fd00::5"}, {"fd00::1 10.0.0.1", "fd00::5"},
	} {
		opts.Flags = map[string]any{"data_dir": dataDir, "bind_addr": "::", "retry_join": strings.Fields(step.join)}
		cfg, err := opts.Load(ReadFiles(nil))
		if err != nil || cfg.AdvertiseAddr.String() != step.want {
			t.Fatalf("to join %s: %v, %v; want %s", step.join, cfg.AdvertiseAddr, err, step.want)
		}
		if err := cfg.AddrChoice.Record.Save(dataDir); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTaggedAddresses(t *testing.T) {
	for text, want := range map[string]string{
		`{"advertise_addr": "10.0.0.5"}`:                                                                                     "lan=10.0.0.5 lan_ipv4=10.0.0.5 wan=10.0.0.5 wan_ipv4=10.0.0.5",
		`{"advertise_addr": "fd00::5", "advertise_addr_ipv4": "10.0.0.5"}`:                                                   "lan=fd00::5 lan_ipv4=10.0.0.5 lan_ipv6=fd00::5 wan=fd00::5 wan_ipv6=fd00::5",
		`{"advertise_addr": "10.0.0.5", "advertise_addr_ipv6": "fd00::5", "advertise_addr_wan_ipv6": "[2001:db8::5]"}`:       "lan=10.0.0.5 lan_ipv4=10.0.0.5 lan_ipv6=fd00::5 wan=10.0.0.5 wan_ipv4=10.0.0.5 wan_ipv6=2001:db8::5",
		`{"advertise_addr": "10.0.0.5", "advertise_addr_ipv4": "10.0.0.6", "advertise_addr_wan_ipv4": "10.0.0.7"}`:           "lan=10.0.0.5 lan_ipv4=10.0.0.6 wan=10.0.0.5 wan_ipv4=10.0.0.7",
		`{"advertise_addr": "10.0.0.5", "advertise_addr_wan": "10.9.0.5", "advertise_addr_wan_ipv6": "{{ GetPublicIPv6 }}"}`: "lan=10.0.0.5 lan_ipv4=10.0.0.5 wan=10.9.0.5 wan_ipv4=10.9.0.5 wan_ipv6=2001:db8::9",
	} {
		opts := onHost("10.0.0.5", "2001:db8::9")
		opts.Dev, opts.Texts = true, []string{text}
		cfg, err := Load(opts)
		tagged := cfg.TaggedAddresses()
		var got []string
		for _, name := range sortedKeys(tagged) {
			got = append(got, name+"="+tagged[name])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestTemplatesOfFamilies(t *testing.T) {
	host := onHost("8.8.8.8", "10.0.0.5", "10.0.0.6", "2001:db8::5")
	for template, want := range map[string]string{
		"{{ GetPublicIPv6 }}": "2001:db8::5", "{{ GetPrivateIPv6 }}": "", "{{GetPrivateIPv4}}": "10.0.0.5", "{{ GetPublicIPv4 }}": "8.8.8.8",
	} {
		if got, err := evaluator(host.Host)(template); got != want || err != nil {
			t.Errorf("%s: %q, %v", template, got, err)
		}
		if _, problems := Validate([]string{write(t, file{"a.json", `{"advertise_addr": "` + template + `"}`})}); len(problems) > 0 {
			t.Error(problems)
		}
	}
}

// TestWrittenIPv6 covers the ways in which people write IPv6 addresses.
func TestWrittenIPv6(t *testing.T) {
	const link = " works only on one link of this machine, so other agents cannot use it: choose an address that does not begin with fe80"
	for text, want := range map[string]string{
		`{"client_addr": "0.0.0.0 ::", "addresses": {"http": "127.0.0.1 [::] unix:///s"}}`: "",
		`{"retry_join": ["[fd00:99::1"]}`:                                                  `retry_join[0]: "[fd00:99::1" has one bracket: write "fd00:99::1"`,
		`{"bind_addr": "fd00::1]"}`:                                                        `bind_addr: "fd00::1]" has one bracket: write "fd00::1"`,
		`{"recursors": ["[fd00::53"]}`:                                                     `recursors[0]: "[fd00::53" has one bracket: write "fd00::53"`,
		`{"client_addr": "[fe80::1%eth0]:80"}`:                                             `client_addr: "[fe80::1%eth0]:80" is not an IP address`,
		`{"client_addr": "fe80::1%eth0"}`:                                                  "",
		`{"retry_join": ["fd00:99::2:8301"]}`:                                              `warning: retry_join[0]: fd00:99::2:8301 is an address without a port; if 8301 is its port, write "[fd00:99::2]:8301"`,
		`{"retry_join_wan": ["fd00:99::2:8301"]}`:                                          `warning: retry_join_wan[0]: fd00:99::2:8301 is an address without a port; if 8301 is its port, write "[fd00:99::2]:8301"`,
		`{"recursors": ["ns.corp.example", "ns2:5353"]}`:                                   "",
		`{"dns_config": {"recursor_file": "resolv.conf"}}`:                                 `dns_config.recursor_file: "resolv.conf" is not an absolute path, such as /run/systemd/resolve/resolv.conf`,
		`{"dns_config": {"recursor_domains": {"a.b": ["x y"]}}}`:                           `dns_config.recursor_domains.a.b[0]: "x y" is neither an address nor a host name, with or without a port`,
		`{"recursors": ["fd00::5:5353"]}`:                                                  `warning: recursors[0]: fd00::5:5353 is an address without a port; if 5353 is its port, write "[fd00::5]:5353"`,
		`{"recursors": ["fd00::53", "[fd00::5]:5353"]}`:                                    "",
		`{"retry_join": ["fd00:99::2"], "ports": {"serf_lan": 2}}`:                         "",
		`{"retry_join": ["fd00:1:2:3:4:5:6:8301"]}`:                                        "",
		`{"retry_join": ["fd00:1:2:3:4:5:6:7:8301"]}`:                                      `retry_join[0]: "fd00:1:2:3:4:5:6:7:8301" is neither a host nor host:port; write "[fd00:1:2:3:4:5:6:7]:8301"`,
		`{"retry_join": ["[fe80::1%eth0]:8301", "fe80::1%eth0"]}`:                          "",
		`{"bind_addr": "fe80::1%eth0"}`:                                                    "bind_addr: fe80::1%eth0" + link,
		`{"advertise_addr": "fe80::1"}`:                                                    "advertise_addr: fe80::1" + link,
		`{"advertise_addr_wan_ipv6": "fe80::1%eth0"}`:                                      "advertise_addr_wan_ipv6: fe80::1%eth0" + link,
		`{"advertise_addr_ipv4": "fd00::1"}`:                                               "advertise_addr_ipv4: fd00::1 is no IPv4 address",
		`{"advertise_addr_ipv6": "10.0.0.1"}`:                                              "advertise_addr_ipv6: 10.0.0.1 is no IPv6 address",
		`{"advertise_addr_ipv6": "::"}`:                                                    "advertise_addr_ipv6: :: is not an address that others can reach",
		`{"http_config": {"allowed_hosts": ["[::1]", "::1", "10.0.0.1"]}}`:                 "",
	} {
		path := filepath.Join(write(t, file{"a.json", text}), "a.json")
		warnings, problems := Validate([]string{path})
		var got []string
		for _, p := range problems {
			got = append(got, p.Key+": "+p.Message)
		}
		for _, w := range warnings {
			if _, message, placed := strings.Cut(w, "a.json:"); placed {
				_, message, _ = strings.Cut(message, " ")
				got = append(got, "warning: "+message)
			}
		}
		if strings.Join(got, "\n") != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

// An address that a wildcard covers is not bound again.
func TestCoveredAddressesAreDropped(t *testing.T) {
	for list, want := range map[string][]string{
		"0.0.0.0 ::": {"[::]:8500"}, "127.0.0.1 ::": {"[::]:8500"}, "127.0.0.1 0.0.0.0 ::1": {"0.0.0.0:8500", "[::1]:8500"}, "::1 127.0.0.1": {"[::1]:8500", "127.0.0.1:8500"},
	} {
		cfg, _, err := loadText(t, true, `{"client_addr": "`+list+`"}`)
		if got := cfg.HTTPListen(); !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v", list, got, err)
		}
	}
}

// An address with one bracket is a mistake, but the agent still starts.
func TestOneBracketStillStarts(t *testing.T) {
	cfg, _, err := loadText(t, true, `{"retry_join": ["[fd00::1"], "client_addr": "::1]", "recursors": ["[fd00::53"]}`)
	if err != nil || !slices.Equal(cfg.Gossip.LAN.Join, []string{"fd00::1"}) || cfg.HTTPListen()[0] != "[::1]:8500" || len(cfg.Warnings) != 3 {
		t.Errorf("%v, %v, %v, %v", cfg.Gossip.LAN.Join, cfg.HTTPListen(), cfg.Warnings, err)
	}
}

func TestRecursorTemplates(t *testing.T) {
	cfg, _, err := loadText(t, true, `{"recursors": ["{{ GetPrivateIPs }}", "{{ GetInterfaceIP \"eth9\" }}", "ns.corp"],
		"dns_config": {"recursor_domains": {"corp": ["{{ GetPrivateIP }}:5353"]}}}`)
	const want = "[10.0.0.5 10.0.0.6 ns.corp] map[corp:[10.0.0.5:5353]]"
	if got := fmt.Sprint(cfg.DNS.Recursors, cfg.DNS.RecursorDomains); err != nil || got != want {
		t.Errorf("%s, %v; want %s", got, err, want)
	}
}
