package doctor

import (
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

// evaluateLookupsInPod is evaluateLookups for a pod, where nobody can change the resolver. The agents' pods use that of
// their node, which does not have to know the zone, because applications ask the cluster's DNS.
func evaluateLookupsInPod(name, at string, direct, system lookup) []Finding {
	if direct.err != nil || system.err == nil {
		return evaluateLookups(name, at, direct, system)
	}
	return ok("%s is %s, from the agent. Pods find it if CoreDNS forwards the zone, which doctor cannot test from this pod: "+
		"see integrate/kubernetes.md", name, shortList(direct.addresses))
}
