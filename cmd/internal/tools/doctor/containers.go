package doctor

import (
	"maps"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// watchedEngines says, by the name of the engine that an agent watches, which containers it therefore misses.
var watchedEngines = map[string]string{
	"docker": "the agent watches Docker. It watches only one engine, so Podman's containers are not registered",
	"podman": "the agent watches Podman, by default only root's containers. Rootless containers and Docker's are not registered",
}

// evaluateEngine says which engine an agent watches, and which ports and labels it leaves out.
func evaluateEngine(s api.AgentSource) []Finding {
	var found []Finding
	if text, known := watchedEngines[s.Name]; known {
		found = ok("%s", text)
	}
	for _, problem := range s.Problems {
		const advice = "correct the container's labels, and create it again: see reference/sources.md#labels"
		found = append(found, warn(advice, "%s", terminal.OneLine(problem))...)
	}
	if s.PrivatePorts == "" {
		return found
	}

	const remedy = "if a program on this host, such as a proxy, needs the name, give the container the label SERVICE_NAME. " +
		"If the port is meant to be private, the label SERVICE_IGNORE=true ends this warning"
	return append(found, warn(remedy, "ports of containers that are not registered, because they are published only on loopback: %s", s.PrivatePorts)...)
}

// evaluateRegisteredPrivatePorts reports containers that other hosts find in DNS, but cannot reach.
func evaluateRegisteredPrivatePorts(instances string) []Finding {
	if instances == "" {
		return nil
	}
	return warn("unless only this host looks these services up, publish the port on all addresses, or give the container the label SERVICE_IGNORE=true",
		"callers on other hosts get a loopback address for these containers, and cannot reach them: %s", instances)
}

// dropStoppedContainers removes the checks that have no registered service. They are the maintenance of stopped
// containers, which keeps nothing out of DNS.
func dropStoppedContainers(checks map[string]api.HealthCheck, services map[string]api.AgentService) {
	maps.DeleteFunc(checks, func(_ string, k api.HealthCheck) bool {
		_, registered := services[k.ServiceID]
		return k.ServiceID != "" && !registered
	})
}
