package doctor

import (
	"net"
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestDoctorNamesDistrustedNodes(t *testing.T) {
	source := api.AgentSource{Kind: "kubernetes", Name: "prod", Current: true, Services: 3, Problems: []string{"n2 did not answer"}}
	found := evaluateSources([]api.AgentSource{source})

	findingsCase{"one node", found, "ok 3 services from kubernetes (prod)\nwarn n2 did not answer"}.check(t)
}

func TestLookupsInAPod(t *testing.T) {
	const name, at = "n1.node.dc1.consul.", "0.0.0.0:8600"
	found := lookup{addresses: []string{"10.0.0.1"}}
	none := lookup{err: &net.DNSError{Err: "no such host", IsNotFound: true}}
	broken := lookup{err: &net.DNSError{Err: "timeout", IsTimeout: true}}

	for _, row := range []struct {
		name           string
		direct, system lookup
		isClusterDNS   bool
		want           string // the beginning of the finding
	}{
		{"the node's resolver lacks the zone", found, none, false, "ok " + name + " is 10.0.0.1, from the agent. This pod"},
		{"the node's resolver does not answer", found, broken, false, "warn the pod's resolver does not answer"},
		{"the cluster's DNS lacks the zone", found, none, true, "warn the cluster's DNS does not find"},
		{"both know the name", found, found, false, "ok " + name + " is 10.0.0.1, from the machine's resolver"},
		{"the agent does not answer", broken, none, false, "FAIL " + at + " does not answer"},
	} {
		got := evaluateLookupsInPod(name, at, row.direct, row.system, row.isClusterDNS)
		if !strings.HasPrefix(formatFindings(got), row.want) || strings.Contains(got[0].Remedy, "resolver plan") {
			t.Errorf("%s: got %+v, want %q without the advice for hosts", row.name, got, row.want)
		}
	}
}
