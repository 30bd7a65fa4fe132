package doctor

import (
	"context"
	"sync"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/metrics"
)

// questions are what several checks ask the agent. Each is sent once, when the first check needs it, so all checks judge
// the same answer. The checks run concurrently, and must not modify an answer.
type questions struct {
	members      func() ([]api.AgentMember, error) // of the own datacenter
	nodes        func() ([]api.Node, error)
	serverHealth func() (*api.AutopilotHealth, error)
	metrics      func() ([]metrics.Value, error)
}

// ownCopy reads the catalog from which the agent answers DNS queries. Any other read would wait for a leader, and without
// one its timeout would be reported as a fault of its own.
var ownCopy = client.Query{Stale: true}

func newQuestions(ctx context.Context, agent *client.Client) questions {
	return questions{
		members: sync.OnceValues(func() ([]api.AgentMember, error) {
			return agent.Members(ctx, false, "")
		}),
		nodes: sync.OnceValues(func() ([]api.Node, error) {
			return agent.Nodes(ctx, ownCopy)
		}),
		serverHealth: sync.OnceValues(func() (*api.AutopilotHealth, error) {
			return agent.AutopilotHealth(ctx, client.Query{})
		}),
		metrics: sync.OnceValues(func() ([]metrics.Value, error) {
			text, err := agent.Metrics(ctx)
			if err != nil {
				return nil, err
			}
			return metrics.ParseText(text)
		}),
	}
}

// skipServers makes the questions that need a server fail at once.
func (q *questions) skipServers() {
	q.nodes = func() ([]api.Node, error) { return nil, errNoServer }
	q.serverHealth = func() (*api.AutopilotHealth, error) { return nil, errNoServer }
}
