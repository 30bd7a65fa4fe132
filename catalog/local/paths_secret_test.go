package local

import (
	"strings"
	"testing"
	"testing/synctest"

	"muster/catalog"
)

func secretCheck(id, serviceID string) catalog.CheckDefinition {
	c := pathCheck(id, serviceID)
	c.HTTP = "/health"
	c.Header = map[string][]string{"Authorization": {"Bearer SECRET"}}
	return c
}

// secretHost is an agent with config files. Its only check is a [secretCheck] of the service web.
type secretHost struct {
	*Store
	dir      string
	node     catalog.Node
	services []catalog.ServiceDefinition
	checks   []catalog.CheckDefinition
}

// play starts the agent, and takes steps such as "other-port reload".
func (h *secretHost) play(t *testing.T, script string) {
	register := func(def catalog.ServiceDefinition) { must(t, h.Register(def, false)) }
	reload := func() { load(t, h.Store, h.services, h.checks...) }
	restart := func() {
		h.Store = open(t, h.dir, func(c *Config) { c.Node = func() catalog.Node { return h.node } })
		if early := h.Definitions(); len(early) > 0 {
			t.Errorf("%s: %s is probed before the files are loaded", script, early[0].HTTP)
		}
		reload()
	}

	steps := map[string]func(){
		"same":          func() { register(webAt("", 80)) },
		"own-address":   func() { register(webAt(self.Address, 80)) },
		"other-address": func() { register(webAt("10.0.0.9", 80)) },
		"other-port":    func() { register(webAt("", 81)) },
		"tags": func() {
			register(catalog.ServiceDefinition{Name: "web", Port: 80, Tags: []string{"v2"}, Meta: map[string]string{"v": "2"}})
		},
		"tagged-address": func() {
			def := webAt("", 80)
			def.TaggedAddresses = map[string]catalog.ServiceAddress{catalog.TaggedLANIPv4: {Address: "10.0.0.9", Port: 80}}
			register(def)
		},
		"container": func() {
			_, err := h.LoadCopies("docker", []catalog.ServiceDefinition{webAt("10.0.0.9", 80)}, nil)
			must(t, err)
		},
		"deregister":         func() { must(t, h.Deregister("web")) },
		"reload":             reload,
		"restart":            restart,
		"host-moves":         func() { h.node.Address = "10.0.0.7" },
		"file-changes-port":  func() { h.services[0].Port = 81 },
		"file-drops-service": func() { h.services = nil },
		"file-adds-service":  func() { h.services = append(h.services, webAt("", 80)) },
		"file-adds-check":    func() { h.checks = append(h.checks, secretCheck("health", "web")) },
	}

	h.dir = t.TempDir()
	h.node = self
	restart()

	for step := range strings.FieldsSeq(script) {
		steps[step]()
	}
}

// fateOf returns the URL that a store's only check probes, or its output if it is critical instead.
func fateOf(s *Store) string {
	if defs := s.Definitions(); len(defs) > 0 {
		return defs[0].HTTP
	}

	for _, c := range append(s.Checks(), s.TagChecks()...) {
		if c.Status == catalog.Critical {
			return c.Output
		}
	}
	return "no check"
}

func TestASecretStaysAtTheAddressOfItsFile(t *testing.T) {
	for script, want := range map[string]string{
		"tags":        "http://10.0.0.1:80/",
		"own-address": "http://10.0.0.1:80/",
		"container":   "http://10.0.0.1:80/",

		"other-port":                  "from 10.0.0.1:80 to 10.0.0.1:81",
		"other-address":               "from 10.0.0.1:80 to 10.0.0.9:80",
		"tagged-address":              "from 10.0.0.1:80 to 10.0.0.9:80",
		"tags other-address":          "from 10.0.0.1:80 to 10.0.0.9:80",
		"other-address other-address": "from 10.0.0.1:80 to 10.0.0.9:80",

		"other-address same":    "http://10.0.0.1:80/",
		"other-address reload":  "http://10.0.0.1:80/",
		"other-address restart": "http://10.0.0.1:80/",

		"deregister other-address":         "no check",
		"deregister other-address restart": "http://10.0.0.1:80/",
		"deregister container":             "no check",
		"deregister container reload":      "http://10.0.0.1:80/",

		"file-changes-port reload":       "http://10.0.0.1:81/",
		"file-changes-port reload same":  "from 10.0.0.1:81 to 10.0.0.1:80",
		"tags host-moves restart tags":   "http://10.0.0.7:80/",
		"host-moves restart own-address": "from 10.0.0.7:80 to 10.0.0.1:80",
	} {
		for form, h := range map[string]*secretHost{
			"in the service": {services: []catalog.ServiceDefinition{webAt("", 80, secretCheck("health", ""))}},
			"in a tag rule":  {services: []catalog.ServiceDefinition{webWithSecretRule()}},
			"with service_id": {
				services: []catalog.ServiceDefinition{webAt("", 80)},
				checks:   []catalog.CheckDefinition{secretCheck("health", "web")},
			},
		} {
			h.play(t, script)

			if got := fateOf(h.Store); !strings.Contains(got, want) {
				t.Errorf("a check %s, after %q: %q, want %q", form, script, got, want)
			}
		}
	}
}

func webWithSecretRule() catalog.ServiceDefinition {
	def := webAt("", 80)
	def.TagRules = withPrimary(secretCheck("", "")).TagRules
	return def
}

func TestASecretNeedsItsServiceInAFile(t *testing.T) {
	const inNoFile = "its service is in no file"

	for script, want := range map[string]string{
		"same file-adds-check reload":      inNoFile,
		"same file-adds-check restart":     inNoFile,
		"container file-adds-check reload": inNoFile,

		"other-address file-adds-check reload file-adds-service reload":           "http://10.0.0.1:80/",
		"file-adds-service file-adds-check reload tags file-drops-service reload": inNoFile,
	} {
		h := &secretHost{}
		h.play(t, script)

		if got := fateOf(h.Store); !strings.Contains(got, want) {
			t.Errorf("after %q: %q, want %q", script, got, want)
		}
	}
}

// The saved registration has the rules that it has kept. Their checks must not return as its own.
func TestARegistrationInheritsNoSecretOfATagRule(t *testing.T) {
	h := &secretHost{services: []catalog.ServiceDefinition{webWithSecretRule()}}
	h.play(t, "other-address file-drops-service restart other-address restart")

	if got := fateOf(h.Store); got != "no check" {
		t.Errorf("%q, want no check", got)
	}
}

func TestWhichChecksOfAFileFollowARegistration(t *testing.T) {
	type def = catalog.CheckDefinition
	type header = map[string][]string
	const follows, stops = "http://10.0.0.9:80/", "not run: the check may send a secret"

	for _, c := range []struct {
		name  string
		check def
		want  string
	}{
		{"a plain path", def{HTTP: "/?full=1"}, follows},
		{"a Host header", def{HTTP: "/", Header: header{"host": {"blog"}}}, follows},
		{"another header beside it", def{HTTP: "/", Header: header{"Host": {"blog"}, "X-Key": {"SECRET"}}}, stops},
		{"a body", def{HTTP: "/", Body: "SECRET"}, stops},
		{"a client certificate", def{HTTP: "/", TLSCertFile: "cert.pem", TLSKeyFile: "key.pem"}, stops},
		{"a token in the path", def{HTTP: "/?token=SECRET"}, stops},
		{"a whole URL", def{HTTP: "http://10.0.0.2/", Body: "SECRET"}, "http://10.0.0.2/"},
	} {
		s := open(t, "")
		load(t, s, []catalog.ServiceDefinition{webAt("", 80, c.check)})
		must(t, s.Register(webAt("10.0.0.9", 80), false))

		if got := fateOf(s); !strings.HasPrefix(got, c.want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s: %q, want %q and no secret", c.name, got, c.want)
		}
	}
}

func TestASecretFromHTTPFollowsItsService(t *testing.T) {
	s := open(t, "")
	must(t, s.Register(webAt("", 80, secretCheck("health", "")), false))
	must(t, s.Register(webAt("10.0.0.9", 80), false))

	expectProbes(t, s.Follow(), "http://10.0.0.9:80/health")
}

func TestARefusedRegistrationLearnsNoToken(t *testing.T) {
	s := open(t, "")
	load(t, s, []catalog.ServiceDefinition{webAt("", 80, catalog.CheckDefinition{HTTP: "/?token=SECRET"})})

	if err := s.Register(webAt("", 0), false); err == nil || strings.Contains(err.Error(), "SECRET") {
		t.Errorf("got %v, want a refusal without the token", err)
	}
}

func TestATagCheckThatKeepsItsSecretBreaksItsClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		index := uint64(10)
		s := open(t, "", func(c *Config) { c.CopyIndex = func() uint64 { return index } })
		load(t, s, []catalog.ServiceDefinition{withPrimary(secretCheck("", ""))})
		reportAll(t, s, "up denies passes", func() { index++ })

		moved := svc("a")
		moved.Port++
		must(t, s.Register(moved, false))

		want := catalog.TagRule{PassedIndex: 13, Failing: true, Down: true}
		if got := withReport(catalog.TagRule{}, s.Instance("a").TagRule("primary")); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
}
