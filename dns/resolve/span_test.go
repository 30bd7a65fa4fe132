package resolve_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// threeDatacenters returns a view of dc1, from which dc2 is nearer than dc3. Each word describes one of them: the state
// of its one instance of "web", which has the address 10.0.0.N, and after a slash that of its copy.
func threeDatacenters(t *testing.T, words string) resolve.View {
	views := map[string]resolve.View{}
	for n, word := range strings.Fields(words) {
		instance, copyIs, _ := strings.Cut(word, "/")
		s, register := state.New(), &command.Register{Node: catalog.Node{Name: "n", Address: fmt.Sprint("10.0.0.", n+1)}}
		if instance != "none" {
			register.Instance = &catalog.Instance{ID: "web", Name: "web", Port: 80, Weights: catalog.DefaultWeights}
			register.Checks = []*catalog.Check{{ID: "up", ServiceID: "web", Status: catalog.Critical}}
		}
		switch instance {
		case "up":
			register.Checks[0].Status = catalog.Passing
		case "url":
			register.Checks[0].Status, register.Instance.Address = catalog.Passing, "https://example.com/web"
		case "kept":
			register.Instance.Guard = &catalog.Guard{WhenAllCritical: catalog.AnswerAll}
		}
		dnstest.Apply(t, s, register)
		age := map[string]time.Duration{"lost": time.Minute, "presumed": time.Minute, "ancient": 100 * 365 * 24 * time.Hour}[copyIs]
		views[fmt.Sprint("dc", n+1)] = resolve.View{Snapshot: s.Snapshot(), Ready: copyIs != "missing", Stopped: copyIs == "stopped", Age: age}
	}
	home := views["dc1"]
	home.Remote = dnstest.Remote(func(dc string) (resolve.View, bool) { v, ok := views[dc]; return v, ok }, "dc2", "dc3")
	list := &resolve.Standings{Others: slices.Clone(home.Remote.Standings().Others)}
	for n, word := range strings.Fields(words)[1:] {
		list.Others[n].Presumed = strings.HasSuffix(word, "/presumed")
	}
	home.Remote = fixedStandings{home.Remote, list}
	return home
}

func TestWhichDatacentersAnswer(t *testing.T) {
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ datacenters, all, nearest string }{
		{"up up up", "1 2 3", "1"},
		{"down up up", "2 3", "2"},
		{"none down up", "3", "3"},
		{"down down down", "NXDOMAIN", "NXDOMAIN"},
		{"none none none", "NXDOMAIN", "NXDOMAIN"},

		{"up up/lost up", "1 3", "1"},
		{"down up/lost up", "3", "3"},
		{"down up/lost up/lost", "2 3 stale", "2 stale"},
		{"down down/lost none", "NXDOMAIN stale", "NXDOMAIN stale"},
		{"down up/ancient none", "SERVFAIL", "SERVFAIL"},
		{"up/lost up/lost up/lost", "1 stale", "1 stale"},

		{"up/lost up/presumed up/presumed", "1 stale", "1 stale"},
		{"kept/lost up/presumed up/presumed", "2 3 stale", "2 stale"},
		{"down/lost up/lost up/presumed", "3 stale", "3 stale"},
		{"down/lost kept/presumed up/presumed", "3 stale", "3 stale"},
		{"kept/lost up/lost down/presumed", "1 stale", "1 stale"},
		{"down up/presumed up", "2 3 stale", "2 stale"},

		{"up up/stopped up", "1 3", "1"},
		{"up/stopped up up", "1 2 3", "1"},
		{"down up/stopped none", "NXDOMAIN", "NXDOMAIN"},
		{"down up/missing up", "3", "3"},
		{"down up/missing down", "SERVFAIL", "SERVFAIL"},

		{"kept up kept", "2", "2"},
		{"kept down kept", "1 3", "1"},
		{"down kept up/lost", "2", "2"},
		{"url up up", "2 3", "2"},
	} {
		view := threeDatacenters(t, c.datacenters)
		for label, want := range map[string]string{"all": c.all, "nearest": c.nearest} {
			a := r.Resolve(resolve.Question{Name: "web.service." + label + ".dcs.consul.", Type: mdns.TypeA}, view, rand.New(rand.NewPCG(1, 2)))
			var got []string
			for _, rr := range a.Answer {
				got = append(got, strings.TrimPrefix(mdns.Field(rr, 1), "10.0.0."))
			}
			if slices.Sort(got); got == nil {
				got = []string{a.RcodeName()}
			}
			if a.Stale {
				got = append(got, "stale")
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s, %s: %v, want %s", c.datacenters, label, got, want)
			}
		}
	}
}

// A long failover_max_age keeps a copy in the answer, but does not make it young.
func TestAgeOfACurrentCopy(t *testing.T) {
	view := threeDatacenters(t, "down up/lost none")
	view.Remote = fixedStandings{view.Remote, &resolve.Standings{Others: []resolve.Standing{{Name: "dc2"}}}}
	for maxStale, want := range map[time.Duration]string{time.Hour: "NOERROR true", 30 * time.Second: "SERVFAIL false"} {
		cfg := resolve.DefaultConfig()
		cfg.MaxStale = maxStale
		r, err := resolve.NewResolver(cfg)
		if err != nil {
			t.Fatal(err)
		}
		a := r.Resolve(resolve.Question{Name: "web.service.all.dcs.consul.", Type: mdns.TypeA}, view, rand.New(rand.NewPCG(1, 2)))
		if got := fmt.Sprint(a.RcodeName(), " ", a.Stale); got != want {
			t.Errorf("max_stale %v: rcode and stale are %s, want %s", maxStale, got, want)
		}
	}
}

type fixedStandings struct {
	resolve.Datacenters
	list *resolve.Standings
}

func (f fixedStandings) Standings() *resolve.Standings { return f.list }

// Datacenters and tags have the names of the new labels here, and keep their meaning.
func TestNamesOfSeveralDatacenters(t *testing.T) {
	home := dnstest.Catalog(t, "node n 10.1.0.1\nservice n web port=1 tags=all,nearest,a.b\nservice n db priority=2\nservice n anywhere addr=web.service.all.dcs.consul")
	others := map[string]*state.State{
		"all": dnstest.Catalog(t, "node n 10.2.0.1\nservice n web port=2 tags=blue\nservice n db"),
		"dcs": dnstest.Catalog(t, "node n 10.3.0.1\nservice n web addr=10.3.0.2 port=3 tags=blue,c.d\nservice n sick status=critical"),
	}
	dnstest.Apply(t, others["all"], &command.Register{Node: catalog.Node{Name: "n", Address: "10.2.0.1", TaggedAddresses: map[string]string{"wan": "192.0.2.2"}}})
	src := dnstest.FixedSource{Snapshot: home.Snapshot(), Ready: true, Remote: dnstest.Remote(func(dc string) (resolve.View, bool) {
		if s := others[catalog.Fold(dc)]; s != nil {
			return resolve.View{Snapshot: s.Snapshot(), Ready: true}, true
		}
		return resolve.View{}, false
	}, "all", "dcs")}
	soa := dnstest.SOA("consul.", "consul.", home)
	answers := func(ask string, data ...string) dnstest.Case {
		return dnstest.Case{Ask: ask, Answer: ask + " " + strings.Join(data, "\n"+ask+" ")}
	}
	srv := answers("_web._tcp.all.dcs.consul. SRV", "1 1 1 n.node.dc1.consul.", "1 1 2 n.node.all.consul.", "1 1 3 0a030002.addr.dcs.consul.")
	srv.Extra = "n.node.dc1.consul. A 10.1.0.1\nn.node.all.consul. A 10.2.0.1\n0a030002.addr.dcs.consul. A 10.3.0.2"
	dnstest.Run(t, dnstest.NewHandler(t, src, nil), []dnstest.Case{
		answers("web.service.all.consul. A", "10.2.0.1"),
		answers("web.service.all.dc.consul. A", "10.2.0.1"),
		answers("web.service.dcs.consul. A", "10.3.0.2"),
		answers("all.web.service.consul. A", "10.1.0.1"),
		answers("web.service.All.DCS.consul. A", "10.1.0.1", "10.2.0.1", "10.3.0.2"),
		answers("blue.web.service.all.dcs.consul. A", "10.2.0.1", "10.3.0.2"),
		answers("blue.web.service.nearest.dcs.consul. A", "10.2.0.1"),
		answers("db.service.all.dcs.consul. A", "10.2.0.1"), // the stand-by is in dc1
		answers("db.service.nearest.dcs.consul. A", "10.1.0.1"),
		srv,
		{Ask: "_web._blue.service.nearest.dcs.consul. SRV", Answer: "_web._blue.service.nearest.dcs.consul. SRV 1 1 2 n.node.all.consul.", Extra: "n.node.all.consul. A 10.2.0.1"},
		{Ask: "anywhere.service.consul. A", Answer: "anywhere.service.consul. CNAME web.service.all.dcs.consul.\n" +
			answers("web.service.all.dcs.consul. A", "10.1.0.1", "10.2.0.1", "10.3.0.2").Answer},
		{Ask: "dcs.consul. A", Ns: soa},
		{Ask: "all.dcs.consul. A", Ns: soa},
		{Ask: "service.nearest.dcs.consul. A", Ns: soa},
		{Ask: "_tcp.all.dcs.consul. A", Ns: soa},
		{Ask: "_tcp.service.all.dcs.consul. A", Ns: soa},
		{Ask: "_web._tcp.all.dcs.consul. PTR", Ns: soa},
		{Ask: "d.web.service.all.dcs.consul. A", Ns: soa},
		{Ask: "sick.service.all.dcs.consul. A", Rcode: "NXDOMAIN", Ns: soa, EDNS: "1232", EDE: "0 1 instance: 1 critical"},
		{Ask: "red.web.service.all.dcs.consul. A", Rcode: "NXDOMAIN", Ns: soa, EDNS: "1232", EDE: `0 no instance has the tag "red"`},
		{Ask: "none.service.nearest.dcs.consul. A", Rcode: "NXDOMAIN", Ns: soa, EDNS: "1232", EDE: `0 no service "none"`},
		{Ask: "n.node.all.dcs.consul. A", Rcode: "NXDOMAIN", Ns: soa},
		{Ask: "web.service.some.dcs.consul. A", Rcode: "NXDOMAIN", Ns: soa},
	})
	dnstest.Run(t, dnstest.NewHandler(t, src, func(c *resolve.Config) { c.TranslateWAN = true }), []dnstest.Case{
		answers("web.service.all.dcs.consul. A", "10.1.0.1", "192.0.2.2", "10.3.0.2"),
	})
	src.Access = dnstest.ReadToken(t, "node:* service:db")
	dnstest.Run(t, dnstest.NewHandler(t, src, nil), []dnstest.Case{
		answers("db.service.all.dcs.consul. A", "10.2.0.1"),
		{Ask: "web.service.all.dcs.consul. A", Rcode: "REFUSED", Flags: "-"},
	})
}

func TestExplainsSeveralDatacenters(t *testing.T) {
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	step := r.Explain(resolve.Question{Name: "web.service.all.dcs.consul.", Type: mdns.TypeA}, threeDatacenters(t, "kept up up/lost"), rand.New(rand.NewPCG(1, 2))).Steps[0]
	got := step.Reading.String()
	for _, c := range step.Considered {
		got += fmt.Sprint("; ", c.Datacenter, " ", c.Verdict.Code())
	}
	if want := `service "web" in the datacenters "all.dcs"; dc1 other-datacenter; dc2 answered`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if want := []resolve.Standing{{Name: "dc2"}, {Name: "dc3", Status: catalog.FailoverLost}}; !slices.Equal(step.Standings, want) {
		t.Errorf("standings %v, want %v", step.Standings, want)
	}
}

// A client may learn before or after its server that a datacenter is lost. Its answer must get a signature either way.
func TestServersSignAnyDatacenter(t *testing.T) {
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for datacenters, want := range map[string]bool{"down up up": true, "up up up/lost": true, "up up up/stopped": true, "up up down": false} {
		rr, err := mdns.NewRR("web.service.nearest.dcs.consul. 0 A 10.0.0.3")
		if err != nil {
			t.Fatal(err)
		}
		s := resolve.Signer{Resolver: r, View: threeDatacenters(t, datacenters), Rand: rand.New(rand.NewPCG(1, 2))}
		if got := s.Confirm(&dnssec.Set{Records: []mdns.RR{rr}}); got != want {
			t.Errorf("%s: confirmed %v", datacenters, got)
		}
	}
}
