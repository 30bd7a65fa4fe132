package doctor

import (
	"net"
	"testing"

	"muster/catalog/api"
)

func TestDoctorNamesDistrustedNodes(t *testing.T) {
	source := api.AgentSource{Kind: "kubernetes", Name: "prod", Current: true, Services: 3, Problems: []string{"n2 did not answer"}}
	findingsCase{"one node", evaluateSources([]api.AgentSource{source}), "ok 3 services from kubernetes (prod)\nwarn n2 did not answer"}.check(t)
}

func TestLookupsInAPod(t *testing.T) {
	const name, at = "n1.node.dc1.consul.", "0.0.0.0:8600"
	const onlyTheAgent = "ok " + name + " is 10.0.0.1, from the agent. Pods find it if CoreDNS forwards the zone, " +
		"which doctor cannot test from this pod: see integrate/kubernetes.md"

	found := lookup{addresses: []string{"10.0.0.1"}}
	none := lookup{err: &net.DNSError{Err: "no such host", IsNotFound: true}}
	broken := lookup{err: &net.DNSError{Err: "timeout", IsTimeout: true}}

	for _, v := range []findingsCase{
		{"the node's resolver lacks the zone", evaluateLookupsInPod(name, at, found, none), onlyTheAgent},
		{"the node's resolver does not answer", evaluateLookupsInPod(name, at, found, broken), onlyTheAgent},
		{"both know it", evaluateLookupsInPod(name, at, found, found), "ok " + name + " is 10.0.0.1, from the machine's resolver and from the agent"},
		{"the agent does not answer", evaluateLookupsInPod(name, at, broken, none), "FAIL " + at + " does not answer: timeout"},
	} {
		v.check(t)
	}
}
