package resolve_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// manualInstance has everything that gives a service more names or record types.
var manualInstance = catalog.Instance{
	ID: "web-1", Name: "web", Tags: []string{"blue", "v1"}, Meta: map[string]string{"version": "1"}, Weights: catalog.DefaultWeights,
	Ports: []catalog.ServicePort{{Name: "admin", Port: 81, Default: true}}, DNS: &catalog.InstanceDNS{Priority: 1, ALPN: []string{"h2"}},
}

// placeholders turns a name of the manual into one that TestManualNames has in its catalog.
var placeholders = strings.NewReplacer(
	"NAME", "web", "TAG", "blue", "T1.T2", "v1.blue", "PORT", "admin", "ANY", "x", "UUID", dnstest.PreparedID(1), "ID", "web-1", "NODE", "n1",
	"HEX", "0a000001"+"fd00"+strings.Repeat("0", 27)+"1",
	"…", "1"+strings.Repeat(".0", 29)+".d.f",
)

// manualNames returns the names in the table of dns.md, each with the content of its column "types".
func manualNames(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../contrib/docs/reference/dns.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| name | types | answer |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	quoted := regexp.MustCompile("`([^`]+)`")
	names, types := map[string]string{}, ""
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		if own := strings.TrimSpace(cells[2]); own != "as above" {
			types = own
		}
		for _, m := range quoted.FindAllStringSubmatch(cells[1], -1) {
			names[placeholders.Replace(m[1])+"."] = types
		}
	}
	if len(names) == 0 {
		t.Fatal("dns.md has no table of names")
	}
	return names
}

// TestManualNames asks for each name in the manual's table. It must have the stated record types, and no others.
func TestManualNames(t *testing.T) {
	s := dnstest.Catalog(t, "node n1 10.0.0.1 lan_ipv6=fd00::1 meta.rack=r1\nservice n1 consul port=8300")
	dnstest.Apply(t, s, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &manualInstance})
	dnstest.AddPreparedQueries(t, s, catalog.PreparedQuery{ID: dnstest.PreparedID(1), Name: "web", Service: dnstest.QueryFor("web")})
	cfg := resolve.DefaultConfig()
	cfg.ServiceMetaTXT = []string{"version"}
	r, err := resolve.NewResolver(cfg)
	if err != nil {
		t.Fatal(err)
	}
	view, rng := dnstest.SourceOf(s).View(), rand.New(rand.NewPCG(1, 2))
	for name, stated := range manualNames(t) {
		got := map[string]bool{} // record types, and response codes of errors
		for qtype := range mdns.TypeToString {
			if qtype == mdns.TypeANY {
				continue
			}
			a := r.Resolve(resolve.Question{Name: name, Type: qtype}, view, rng)
			if a.Rcode != mdns.RcodeSuccess {
				got[mdns.RcodeToString[a.Rcode]] = true
			} else if len(a.Answer) > 0 {
				got[mdns.TypeToString[qtype]] = true
			}
		}
		if len(got) == 0 {
			got["none"] = true
		}
		if have := slices.Sorted(maps.Keys(got)); !slices.Equal(have, slices.Sorted(strings.SplitSeq(stated, ", "))) {
			t.Errorf("%s has %v, but dns.md says %s", name, have, stated)
		}
	}
}

// TestManualNamesAreComplete fails for a form, a keyword or a selector of instances that no name in the manual's table has.
func TestManualNamesAreComplete(t *testing.T) {
	forms, all := map[int]bool{}, ""
	for name := range manualNames(t) {
		if relative, ours := strings.CutSuffix(name, "consul."); ours {
			forms[resolve.FormOf(relative)] = true
			all += "." + name
		}
	}
	for number, name := range formNames(t) {
		if !forms[number] && name != "formNone" {
			t.Errorf("dns.md has no name of %s", name)
		}
	}
	for _, labels := range slices.AppendSeq(slices.Collect(resolve.Keywords()), health.Selectors(&manualInstance)) {
		if !strings.Contains(all, "."+labels+".") {
			t.Errorf("dns.md has no name with %q", labels)
		}
	}
}

// formNames returns the names of the constants of the type form, by value. It reads the source, so it finds a new one.
func formNames(t *testing.T) (names []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "name.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range file.Decls {
		if block, ok := decl.(*ast.GenDecl); ok && block.Tok == token.CONST && block.Specs[0].(*ast.ValueSpec).Names[0].Name == "formNone" {
			for _, spec := range block.Specs {
				names = append(names, spec.(*ast.ValueSpec).Names[0].Name)
			}
			return names
		}
	}
	t.Fatal("name.go has no constants that begin with formNone")
	return nil
}
