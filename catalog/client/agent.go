package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

// Self describes the agent.
func (c *Client) Self(ctx context.Context) (*api.AgentSelf, error) {
	return get[*api.AgentSelf](ctx, c, "/v1/agent/self", "", nil)
}

// SelfAs decodes the agent's description into a value of the caller's, for the fields that [api.AgentSelf] lacks. Consul
// includes all services of its config files, so it can have many megabytes.
func (c *Client) SelfAs(ctx context.Context, self any) error {
	return c.decode(ctx, apiCall{method: http.MethodGet, path: "/v1/agent/self"}, self)
}

// Host describes the machine that the agent runs on.
func (c *Client) Host(ctx context.Context) (*api.AgentHost, error) {
	return get[*api.AgentHost](ctx, c, "/v1/agent/host", "", nil)
}

// AgentServices returns the instances registered with the agent, by ID.
func (c *Client) AgentServices(ctx context.Context, q Query) (map[string]api.AgentService, error) {
	return get[map[string]api.AgentService](ctx, c, "/v1/agent/services", "", q.values())
}

// AgentService returns one of the agent's own instances. An unknown ID is an [Error] with status 404.
func (c *Client) AgentService(ctx context.Context, id string) (*api.AgentService, error) {
	return get[*api.AgentService](ctx, c, "/v1/agent/service/", id, nil)
}

// AgentChecks returns the checks registered with the agent, by ID.
func (c *Client) AgentChecks(ctx context.Context, q Query) (map[string]api.HealthCheck, error) {
	return get[map[string]api.HealthCheck](ctx, c, "/v1/agent/checks", "", q.values())
}

// AgentStandings returns the agent's own state of its checks, sorted by ID.
func (c *Client) AgentStandings(ctx context.Context, filter string) ([]api.CheckStanding, error) {
	query := url.Values{}
	if filter != "" {
		query.Set("filter", filter)
	}
	return get[[]api.CheckStanding](ctx, c, "/v1/agent/checks/standing", "", query)
}

// Sources returns the sources of the agent's services, and their sync state.
func (c *Client) Sources(ctx context.Context) ([]api.AgentSource, error) {
	return get[[]api.AgentSource](ctx, c, "/v1/agent/sources", "", nil)
}

func (c *Client) put(ctx context.Context, path, name string, query url.Values, body []byte) (string, error) {
	answer, err := c.call(ctx, apiCall{method: http.MethodPut, path: path, name: name, query: query, body: body})
	return strings.TrimSpace(string(answer)), err
}

// DeregisterService removes an instance from the agent.
func (c *Client) DeregisterService(ctx context.Context, id string) error {
	_, err := c.put(ctx, "/v1/agent/service/deregister/", id, nil, nil)
	return err
}

// ForcePrimary gives the tag of a rule with single_primary to an instance of the agent, even if that instance may lack
// writes. tag may be empty if the instance has only one such rule. It fails while a healthy instance has the tag.
func (c *Client) ForcePrimary(ctx context.Context, id, tag string) (*api.ForcedPrimary, error) {
	query := url.Values{}
	if tag != "" {
		query.Set("tag", tag)
	}

	var out api.ForcedPrimary
	call := apiCall{method: http.MethodPut, path: "/v1/agent/service/force-primary/", name: id, query: query}
	if err := c.decode(ctx, call, &out); err != nil {
		return nil, err
	}
	return &out, nil
}

// SetMaintenance turns maintenance on or off for an instance of the agent, or for its node if the ID is empty. The
// reason may be empty. Maintenance ends by itself after the duration, unless that is 0.
func (c *Client) SetMaintenance(ctx context.Context, serviceID string, on bool, reason string, duration time.Duration) error {
	query := url.Values{"enable": {strconv.FormatBool(on)}}
	if reason != "" {
		query.Set("reason", reason)
	}
	if duration > 0 {
		query.Set("expires", duration.String())
	}
	return c.putMaintenance(ctx, serviceID, query)
}

// EndDrain ends the drain of an instance of the agent, or of its node if the ID is empty. Other maintenance stays.
func (c *Client) EndDrain(ctx context.Context, serviceID string) error {
	return c.putMaintenance(ctx, serviceID, url.Values{"enable": {"false"}, "only-drain": {"true"}})
}

func (c *Client) putMaintenance(ctx context.Context, serviceID string, query url.Values) error {
	path := "/v1/agent/maintenance"
	if serviceID != "" {
		path = "/v1/agent/service/maintenance/"
	}
	_, err := c.put(ctx, path, serviceID, query, nil)
	return err
}

// Drain removes an instance of the agent from answers, or its node if the ID is empty. It returns how long others may
// still cache older answers.
func (c *Client) Drain(ctx context.Context, serviceID, reason string) (wait time.Duration, err error) {
	query := url.Values{}
	if serviceID != "" {
		query.Set("service", serviceID)
	}
	if reason != "" {
		query.Set("reason", reason)
	}
	var out api.Drained
	call := apiCall{method: http.MethodPut, path: "/v1/agent/drain", query: query}
	if err := c.decode(ctx, call, &out); err != nil {
		return 0, err
	}
	if wait, err = time.ParseDuration(out.Wait); err != nil {
		return 0, fmt.Errorf("drain: the agent answered with a wait of %.40q: %w", out.Wait, err)
	}
	return wait, nil
}

// Reload makes the agent reload its configuration. It returns a summary of the changes, which may be empty.
// Each warning follows on a line of its own.
func (c *Client) Reload(ctx context.Context) (string, error) {
	query := url.Values{"lines": {"true"}}
	body, err := c.call(ctx, apiCall{method: http.MethodPut, path: "/v1/agent/reload", query: query, errorLines: true})
	return strings.TrimSpace(string(body)), err
}

// Ready fails unless the agent has a catalog to answer from.
func (c *Client) Ready(ctx context.Context) error {
	_, err := c.call(ctx, apiCall{method: http.MethodGet, path: "/v1/health/ready"})
	return err
}

// ReadyWithCurrentSettings is like [Client.Ready], but also fails while the agent runs with its former settings or with
// HTTPS closed.
func (c *Client) ReadyWithCurrentSettings(ctx context.Context) error {
	query := url.Values{"current-settings": {"true"}}
	_, err := c.call(ctx, apiCall{method: http.MethodGet, path: "/v1/health/ready", query: query})
	return err
}

// Leave makes the agent leave the cluster and stop.
func (c *Client) Leave(ctx context.Context) error {
	_, err := c.put(ctx, "/v1/agent/leave", "", nil, nil)
	return err
}

// Metrics returns the agent's metrics in Prometheus' text format.
func (c *Client) Metrics(ctx context.Context) ([]byte, error) {
	return c.call(ctx, apiCall{method: http.MethodGet, path: "/v1/agent/metrics", query: url.Values{"format": {"prometheus"}}})
}

// Monitor streams the agent's log at a level and above, optionally as JSON lines. The stream lasts until ctx ends or
// the caller closes it.
func (c *Client) Monitor(ctx context.Context, level string, asJSON bool) (io.ReadCloser, error) {
	query := url.Values{"loglevel": {level}}
	if asJSON {
		query.Set("logjson", "true")
	}
	resp, err := c.send(ctx, apiCall{method: http.MethodGet, path: "/v1/agent/monitor", query: query})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// Service is the definition of a service to register.
type Service = catalog.ServiceDefinition

// RegisterService registers a service with the agent, or replaces the one with its ID. As with Consul's clients,
// existing checks that def lacks remain. Tag rules that def lacks are removed.
func (c *Client) RegisterService(ctx context.Context, def Service) error {
	// The struct can be sent as it is: the API ignores case and underscores in keys, gives zero values the same
	// meaning, and accepts durations in nanoseconds.
	//
	// Only the tag rules need more. The agent keeps them if the key is missing or null, so it is always a list.
	body, err := json.Marshal(struct {
		Service
		TagRules []catalog.TagRuleDefinition
	}{def, append([]catalog.TagRuleDefinition{}, def.TagRules...)})
	if err != nil {
		return fmt.Errorf("encode service %q: %w", def.Name, err)
	}
	_, err = c.put(ctx, "/v1/agent/service/register", "", nil, body)
	return err
}

// Event is an event to fire. Node, Service and Tag are regular expressions that select the receivers; an empty one
// matches all.
type Event struct {
	Name       string
	Payload    []byte // at most 4 KiB
	Node       string // matches node names
	Service    string // matches the services on a node
	Tag        string // matches those services' tags; requires Service
	Datacenter string // empty: the agent's own
}

// FireEvent fires an event and returns it with its ID.
func (c *Client) FireEvent(ctx context.Context, e Event) (*api.Event, error) {
	query := url.Values{}
	for param, value := range map[string]string{"node": e.Node, "service": e.Service, "tag": e.Tag, "dc": e.Datacenter} {
		if value != "" {
			query.Set(param, value)
		}
	}
	out := &api.Event{}
	err := c.decode(ctx, apiCall{method: http.MethodPut, path: "/v1/event/fire/", name: e.Name, query: query, body: e.Payload}, out)
	return out, err
}
