package enroll

import (
	"os"
	"regexp"
	"testing"

	"muster/cmd/internal/config"
	"muster/consensus/enroll"
)

// expectDomain checks the domain of the agent, which must also be the one in its certificate.
func (m machine) expectDomain(want string) {
	m.t.Helper()
	cfg, err := config.Load(config.LoadOptions{Paths: []string{m.dir + "/conf"}})
	if err == nil {
		err = cfg.ListenerCerts().Check()
	}
	if err != nil || cfg.DNS.Domain != want {
		m.t.Errorf("the domain is %q, want %q: %v", cfg.DNS.Domain, want, err)
	}
}

func TestInitWithADomain(t *testing.T) {
	m := newMachine(t, nil)
	out := m.run("init -domain internal.example.com -datacenter fra1", "", 0, "is the first server")
	m.expectDomain("internal.example.com")

	ticket, err := enroll.ParseTicket(regexp.MustCompile(`muster1_\S+`).FindString(out))
	if err != nil || ticket.Name != "server.fra1.internal.example.com" {
		t.Errorf("the invitation is for %q: %v", ticket.Name, err)
	}

	m.run("init -domain Internal.Example.Com.", "", 0, "nothing was changed")
	m.run("init -domain other.example.com", "", 1, "set alt_domain")
	m.expectDomain("internal.example.com")
}

func TestANewStartChangesOnlyTheNameThatAFlagGives(t *testing.T) {
	m := newMachine(t, nil)
	m.run("init -domain example -datacenter fra1", "", 0, "of fra1")

	for _, row := range []struct{ flags, datacenter, domain string }{
		{"", "fra1", "example"},
		{"-datacenter ams1", "ams1", "example"},
		{"-domain consul", "ams1", "consul"},
	} {
		if err := os.RemoveAll(m.dir + "/data"); err != nil {
			t.Fatal(err)
		}
		m.run("init "+row.flags, "", 0, "is the first server of "+row.datacenter)
		m.expectDomain(row.domain)
	}
}

func TestInitRefusesADomainThatWouldNotWork(t *testing.T) {
	newMachine(t, nil).run("init -domain a..b", "", 1, "-domain")

	m := newMachine(t, map[string]string{"conf/site.json": `{"domain": "other"}`})
	m.run("init -domain example", "", 1, `sets the domain "other"`)
	m.run("init", "", 0, "is the first server")
	m.expectDomain("other")
}
