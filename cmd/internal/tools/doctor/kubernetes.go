package doctor

import (
	"context"
	"net"
	"os"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// evaluateDistrust names the Kubernetes nodes that have caused false alarms. It reports nothing if there are none.
func evaluateDistrust(s api.AgentSource) (found []Finding) {
	const remedy = "look for a firewall that limits or drops the agents' connections to those nodes: " +
		"see reference/integrations.md#silent-nodes"
	for _, problem := range s.Problems {
		found = append(found, warn(remedy, "%s", terminal.OneLine(problem))...)
	}
	return found
}

// runsInPod reports whether doctor runs in a pod. Kubernetes sets this variable in every container.
func runsInPod() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

// asksClusterDNS reports whether the resolver of doctor's pod is the cluster's DNS, which knows the API server's Service.
func asksClusterDNS(ctx context.Context) bool {
	return lookupHost(ctx, net.DefaultResolver, "kubernetes.default.svc").err == nil
}

// evaluateLookupsInPod is evaluateLookups for a pod, whose resolver is chosen by Kubernetes. The agents' pods use that of
// their node, which does not have to know the zone, because applications ask the cluster's DNS.
func evaluateLookupsInPod(name, at string, direct, system lookup, isClusterDNS bool) []Finding {
	switch {
	case direct.err != nil, system.err == nil:
		return evaluateLookups(name, at, direct, system)
	case isClusterDNS:
		return warn("let CoreDNS forward the zone to the agents: see integrate/kubernetes.md",
			"the cluster's DNS does not find %s, but the agent at %s does", name, at)
	case !system.notFound():
		return warn("check the servers in the pod's /etc/resolv.conf",
			"the pod's resolver does not answer for %s: %s", name, system.reason())
	}
	return ok("%s is %s, from the agent. This pod does not use the cluster's DNS, so doctor cannot test what other pods get",
		name, shortList(direct.addresses))
}
