package kubernetes

import (
	"encoding/json"
	"fmt"
	"strings"

	"muster/catalog"
)

// consulK8sNode is the node that the sync of consul-k8s writes by default.
const consulK8sNode = "k8s-sync"

// LeftByConsulK8s reports whether the sync of consul-k8s has written a node. That program cannot connect to muster, so
// nobody updates the node after an import.
func LeftByConsulK8s(node string, meta map[string]string) bool {
	if meta[metaCluster] != "" || meta[catalog.MetaCopy] != "" {
		return false
	}
	return meta[catalog.MetaSource] == Kind || catalog.EqualFold(node, consulK8sNode)
}

// DescribeLeftover tells an operator what is wrong with such a node, and how to remove it at an agent. The agent's
// address has a scheme. During a move, the standard port may still be Consul's.
func DescribeLeftover(node, agent string) (problem, remedy string) {
	const route = "/v1/catalog/deregister"
	target := shellWord(agent + route)
	if socket, is := strings.CutPrefix(agent, "unix://"); is {
		target = "--unix-socket " + shellWord(socket) + " localhost" + route
	}
	body, _ := json.Marshal(map[string]string{"Node": node}) // strings always encode
	removal := fmt.Sprintf(`curl -X PUT -H "X-Consul-Token: $TOKEN" -d %s %s`, shellWord(string(body)), target)
	return fmt.Sprintf("nobody updates the node %q of consul-k8s in muster, so DNS keeps its pods after they are gone", node),
		"let an agent copy the cluster (kubernetes.cluster), and then remove the node: " + removal
}

func shellWord(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
