package docker

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
)

// shop returns a container with labels and published ports, each of which is written as in "0.0.0.0:8080:80".
func shop(labels map[string]string, ports ...string) *Container {
	c := &Container{ID: "c1", Name: "/shop", State: State{Running: true}, Config: Config{Image: "nginx", Labels: labels}}
	c.NetworkSettings.Ports = map[string][]Binding{}
	for _, p := range ports {
		parts := strings.Split(p, ":")
		spec := parts[2]
		if !strings.Contains(spec, "/") {
			spec += "/tcp"
		}
		c.NetworkSettings.Ports[spec] = []Binding{{HostIP: parts[0], HostPort: parts[1]}}
	}
	return c
}

// registered describes the services of a container, and what `muster why web` and `muster doctor` say about it.
func registered(c *Container) (services []Service, described, notes string) {
	rules := Rules{Host: "h", Address: "10.0.0.1", Source: docker}
	services, problems := rules.Services(map[string]*Container{c.ID: c})

	var lines []string
	for _, s := range services {
		lines = append(lines, describe(s))
	}
	for _, note := range notesOf(problems) {
		if slices.Contains(note.Services, "web") {
			notes += note.Text
		}
	}
	return services, strings.Join(lines, "; "), notes
}

type labelled = map[string]string

func TestSecondPortKeepsTheName(t *testing.T) {
	named := labelled{"SERVICE_NAME": "web"}
	tests := []struct {
		name       string
		container  *Container
		want, note string
	}{
		{
			"the only public port", shop(named, ":3000:3000", "127.0.0.1:9100:80"),
			"h:shop:3000 web-3000 :3000; h:shop:3000:name web :3000; h:shop:80 web-80 127.0.0.1:9100", "",
		},
		{
			"a usual port, and not the lowest", shop(named, ":2222:22", ":8443:443"),
			"h:shop:22 web-22 :2222; h:shop:443 web-443 :8443; h:shop:443:name web :8443", "",
		},
		{
			"no guess", shop(named, ":2222:22", ":3000:3000"),
			"h:shop:22 web-22 :2222; h:shop:3000 web-3000 :3000", "SERVICE_PORT_NAME=web, with one of 22, 3000",
		},
		{
			"never SSH", shop(named, ":2222:22", "127.0.0.1:8080:80"),
			"h:shop:22 web-22 :2222; h:shop:80 web-80 127.0.0.1:8080", "SERVICE_PORT_NAME=web",
		},
		{
			"nor what a usual port leaves over", shop(labelled{"SERVICE_NAME": "web", "SERVICE_80_NAME": "www"}, ":80:80", ":9100:9100"),
			"h:shop:80 www :80; h:shop:9100 web-9100 :9100", "SERVICE_PORT_NAME=web",
		},
		{
			"a port has the name already", shop(labelled{"SERVICE_NAME": "web", "SERVICE_3000_NAME": "web"}, ":80:80", ":3000:3000"),
			"h:shop:3000 web :3000; h:shop:80 web-80 :80", "",
		},
		{
			"the other port is ignored", shop(labelled{"SERVICE_NAME": "web", "SERVICE_80_IGNORE": "1"}, ":80:80", ":3000:3000"),
			"h:shop:3000 web-3000 :3000; h:shop:3000:name web :3000", "",
		},
		{
			"one number for TCP and UDP", shop(named, ":53:53", ":53:53/udp"),
			`h:shop:53 web-53 :53; h:shop:53:name web :53; h:shop:53:udp web-53 :53 ["udp"]; h:shop:53:udp:name web :53 ["udp"]`, "",
		},
		{
			"heartbeats count for both names", shop(labelled{"SERVICE_NAME": "web", "SERVICE_80_CHECK_TTL": "30s"}, ":80:80", ":81:81"),
			"h:shop:80 web-80 :80 {ttl ttl 30s}; h:shop:80:name web :80 {alias}; h:shop:81 web-81 :81", "",
		},
		{"the image's name is nobody's choice", shop(nil, ":80:80", ":81:81"), "h:shop:80 nginx-80 :80; h:shop:81 nginx-81 :81", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { expectRegistered(t, tt.container, tt.want, tt.note) })
	}
}

func expectRegistered(t *testing.T, c *Container, want, note string) {
	t.Helper()
	_, got, notes := registered(c)
	if got != want {
		t.Errorf("the services are\n%s\nwant\n%s", got, want)
	}
	if !strings.Contains(notes, note) || (note == "" && notes != "") {
		t.Errorf("the notes are %q, want %q", notes, note)
	}
}

func TestWrongLabelsOfChecksAreNamed(t *testing.T) {
	const probed = "h:shop:80 web :8080 {tcp 10.0.0.1:8080"
	tests := []struct{ label, value, want, note string }{
		{"SERVICE_CHECK_PATH", "/up", probed + "}", `"SERVICE_CHECK_PATH" is no label of a check`},
		{"SERVICE_80_CHECK_INTERVALL", "5s", probed + "}", "did you mean SERVICE_CHECK_INTERVAL?"},
		{"SERVICE_CHEK_HTTP", "/", "h:shop:80 web :8080 map[chek_http:/] {tcp 10.0.0.1:8080}", "did you mean SERVICE_CHECK_HTTP?"},
		{"SERVICE_CHECK_INTERVAL", "10", probed + "}", `"10" is not a duration`},
		{"SERVICE_CHECK_INTERVAL", "10ms", probed + " every 100ms}", "less than the minimum"},
		{"SERVICE_CHECK_TIMEOUT", "-1s", probed + "}", `"-1s" is not a duration`},
		{"SERVICE_CHECKSUM", "1", "h:shop:80 web :8080 map[checksum:1] {tcp 10.0.0.1:8080}", ""},
	}
	for _, tt := range tests {
		t.Run(tt.label+"="+tt.value, func(t *testing.T) {
			labels := labelled{"SERVICE_NAME": "web", "SERVICE_CHECK_TCP": "true", tt.label: tt.value}
			expectRegistered(t, shop(labels, ":8080:80"), tt.want, tt.note)
		})
	}
}

func TestDefinitionInALabel(t *testing.T) {
	const ordinary = "h:shop:80 web :8080"
	tests := []struct{ name, keys, want, note string }{
		{"tags and meta", `"tags": ["v1"], "meta": {"name": "x"}, "id": "mine", "port": 80`, `mine web :8080 ["v1"] map[name:x]`, ""},
		{"SERVICE_NAME comes first", `"name": "db"`, ordinary, ""},
		{"a path", `"check": {"http": "/up", "interval": "5s"}`, ordinary + " {http /up every 5s}", ""},
		{"a URL", `"check": {"http": "https://localhost:80/up", "interval": "10s"}`, ordinary + " {http https://10.0.0.1:8080/up}", ""},
		{
			"several checks", `"checks": [{"tcp": ":80", "interval": "10s"}, {"grpc": "127.0.0.1:80/api", "interval": "10s"}]`,
			ordinary + " {tcp 10.0.0.1:8080} {grpc 10.0.0.1:8080/api}", "",
		},

		{"a misspelt key", `"weigths": {}`, "", "weigths"},
		{"a wrong value", `"weights": {"passing": -1}`, "", "weights.passing"},
		{"a token", `"token": "secret"`, "", "may not set token"},
		{"a check's token", `"check": {"ttl": "1m", "token": "secret"}`, "", "may not set a check's token"},
		{"a tag rule", `"tag_rules": [{"tag": "primary", "exclusive": true}]`, "", "may not set tag_rules"},
		{"a file", `"check": {"http": "/", "tls_key_file": "/etc/key"}`, "", "may not set a check's tls_key_file"},
		{"a database's password", `"check": {"redis": {"password_file": "/etc/shadow"}}`, "", "may not set a check's redis"},
		{"a redirect", `"check": {"http": "/", "follow_redirects": true}`, "", "may not set a check's follow_redirects"},
		{"a script", `"check": {"args": ["id"], "interval": "10s"}`, "", "may not set a check's args"},
		{"another address", `"address": "192.0.2.1"`, "", "is not the container's"},
		{"another tagged address", `"tagged_addresses": {"wan": {"address": "192.0.2.1"}}`, "", "may not set tagged_addresses"},
		{"another port", `"port": 22`, "", "22 is another port"},
		{"a check of another host", `"check": {"http": "http://192.0.2.1:80/", "interval": "10s"}`,
			"", "only a port that this container publishes"},
		{"the same behind a user name", `"check": {"http": "http://localhost:80@192.0.2.1/", "interval": "10s"}`, "", "only a port that"},
		{"a check of the agent", `"check": {"http": "http://localhost:8500/v1/agent/leave", "method": "PUT"}`, "", "only a port that"},
		{"a check of the host's sshd", `"check": {"tcp": ":22", "interval": "10s"}`, "", "only a port that"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			labels := labelled{"SERVICE_NAME": "web", definitionLabel: "{" + tt.keys + "}"}
			expectRegistered(t, shop(labels, ":8080:80"), tt.want, tt.note)
		})
	}
}

func TestDefinitionReachesTheInstance(t *testing.T) {
	const keys = `{"name": "web", "weights": {"passing": 5}, "dns": {"priority": 2, "ttl": "9s", "address_limit": 3},
		"guard": {"brake_percent": 50}}`
	c := shop(labelled{definitionLabel + ".80": keys}, ":8080:80", ":81:81")
	c.Config.Env = []string{definitionLabel + `.81={"name": "from-a-variable"}`}
	c.redact() // as the proxy does

	services, described, _ := registered(c)
	if want := "h:shop:80 web :8080; h:shop:81 nginx-81 :81"; described != want {
		t.Fatalf("the services are %s, want %s", described, want)
	}

	s := services[0]
	got, _ := json.Marshal([]any{s.Weights, s.DNS, s.Guard})
	const want = `[{"Passing":5,"Warning":1},{"Priority":2,"TTL":9000000000,"AddressLimit":3},{"BrakePercent":50}]`
	if string(got) != want {
		t.Errorf("the settings are %s, want %s", got, want)
	}
}

func TestDefinedCheckFollowsNoRedirect(t *testing.T) {
	services, _, _ := registered(shop(labelled{definitionLabel: `{"name": "web", "check": {"http": "/", "body": "mine"}}`}, ":8080:80"))

	if check := services[0].Checks[0]; !check.DisableRedirects {
		t.Errorf("the check is %+v", check)
	}
}

func TestDefinitionForNoPortIsNamed(t *testing.T) {
	c := shop(labelled{"SERVICE_NAME": "web", definitionLabel + ".8080": `{}`}, ":8080:80")
	expectRegistered(t, c, "h:shop:80 web :8080", "muster.service.8080 is ignored")
}

func TestRefusedDefinitionStaysRefusedInTheJournal(t *testing.T) {
	saved := shop(labelled{"SERVICE_NAME": "web", definitionLabel: `{"token": "hush"}`}, ":8080:80").withoutSecrets(nil)
	saved.dropUnpublished()

	if _, described, _ := registered(saved); described != "" || strings.Contains(fmt.Sprint(saved.Config), "hush") {
		t.Errorf("the journal has %v, which yields %q", saved.Config.Labels, described)
	}
}

func TestCrashedContainerIsCritical(t *testing.T) {
	labels := labelled{"SERVICE_NAME": "web", "SERVICE_CHECK_HTTP": "/", definitionLabel: `{"guard": {"when_all_critical": "all"}}`}

	waiting := shop(labels) // as Docker shows it to an agent that has just started
	waiting.HostConfig = HostConfig{NetworkMode: "bridge", PortBindings: map[string][]Binding{"80/tcp": {{HostPort: "8080"}}}}

	for name, c := range map[string]*Container{"seen running": shop(labels, ":8080:80"), "never seen running": waiting} {
		services, described, _ := registered(c.asCrashed(&State{ExitCode: new(3)}))
		if want := "h:shop:80 web :8080 {container critical}"; described != want {
			t.Fatalf("%s: the services are %q, want %q", name, described, want)
		}

		if s := services[0]; *s.Guard != (catalog.Guard{}) || !strings.Contains(s.Health.Output, "exited with code 3") {
			t.Errorf("%s: the guard is %+v, and the output %q", name, s.Guard, s.Health.Output)
		}
	}
}
