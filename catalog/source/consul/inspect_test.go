package consul

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"

	"muster/catalog/client"
)

func TestCompareServicesAndAgents(t *testing.T) {
	for _, c := range []struct {
		name, consul, muster, then string // then is registered in Consul after the first sync
		all, agents                string
	}{
		{"both run the service", "h 10.0.0.1 api:80", "h 10.0.0.1 api:80", "h 10.0.0.1", "[]", "[]"},
		{"Consul's check does not pass yet", "x 10.0.0.9", "h 10.0.0.1 api:80", "h 10.0.0.1 api:80!",
			"[{service api 10.0.0.1:80 critical, but its copy is passing passing}]", "[{service api 10.0.0.1:80 critical passing}]"},
		{"Consul's agent has not registered it yet", "x 10.0.0.9", "h 10.0.0.1 api:80", "h 10.0.0.1", "[]", "[{service api 10.0.0.1:80 - passing}]"},
		{"Consul's agent does not run", "x 10.0.0.9", "h 10.0.0.1", "x 10.0.0.9", "[]", "[{node h - registered}]"},
	} {
		muster, consul := newTable(t), newTable(t)
		muster.set(c.muster)
		consul.set(c.consul)
		converge(t, muster, consul)
		consul.set(c.then)
		converge(t, muster, consul)
		theirs, ours := HostsOf(consul.state.Snapshot()), HostsOf(muster.state.Snapshot())
		if got := brief(CompareServices(theirs, ours)); got != c.all {
			t.Errorf("%s: services %s, want %s", c.name, got, c.all)
		}
		if got, _ := CompareAgents(theirs, ours, "h"); brief(got) != c.agents {
			t.Errorf("%s: agents %s, want %s", c.name, got, c.agents)
		}
	}
}

// A restarted agent of Consul has not probed yet, and the catalog still has the results of its former run.
func TestChecksOfTheAgentCount(t *testing.T) {
	consul := newTable(t)
	consul.set("h 10.0.0.1 api:80")
	consul.set("other 10.0.0.2 api:80")
	agent, err := client.New(client.Config{Via: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"check:api": {"Node": "h", "CheckID": "check:api", "Status": "critical"}}`)
	})})
	if err != nil {
		t.Fatal(err)
	}
	hosts := HostsOf(consul.state.Snapshot())
	if err := ApplyAgentChecks(t.Context(), agent, hosts); err != nil {
		t.Fatal(err)
	}
	if got, want := brief(CompareServices(hosts, HostsOf(consul.state.Snapshot()))), "[{service api 10.0.0.1:80 critical passing}]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestNodeNamesIncludeMovedHosts(t *testing.T) {
	muster, consul := newTable(t), newTable(t)
	muster.set("server 10.0.0.1 consul:8300")
	muster.set("moved 10.0.0.2 api:80")
	consul.set("stayed 10.0.0.3")
	converge(t, muster, consul)
	got := NodeNames(HostsOf(consul.state.Snapshot()), HostsOf(muster.state.Snapshot()))
	if want := []string{"moved.node.", "stayed.node."}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestCompareACLs(t *testing.T) {
	for _, c := range []struct {
		consul, muster map[string]string
		want           string
	}{
		{nil, nil, "[]"},
		{map[string]string{}, nil, "[{acls on off}]"},
		{map[string]string{"token a": "x", "token b": "x"}, map[string]string{"token a": "y", "token c": "x"}, "[{token a x y} {token b x -}]"},
	} {
		if got := brief(CompareACLs(c.consul, c.muster)); got != c.want {
			t.Errorf("%v and %v: %s, want %s", c.consul, c.muster, got, c.want)
		}
	}
}

func brief(all []Difference) string {
	var out []struct{ what, consul, muster string }
	for _, d := range all {
		out = append(out, struct{ what, consul, muster string }{d.What, d.Consul, d.Muster})
	}
	return fmt.Sprint(out)
}
