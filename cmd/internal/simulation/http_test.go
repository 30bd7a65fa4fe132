package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/workload"
)

// object is a JSON object of a request or a configuration file.
type object = map[string]any

func jsonOf[T any](v T) string {
	var text strings.Builder
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	if err := out.Encode(v); err != nil {
		panic(err) // all values are plain data
	}
	return strings.TrimSpace(text.String())
}

// reply is an HTTP response. The status is 0 if there is none.
type reply struct {
	status int
	body   string
}

func (r reply) String() string { return fmt.Sprintf("%d %.500s", r.status, r.body) }

// outcome says what a reply to a write promises.
func (r reply) outcome() model.Outcome {
	switch {
	case r.status == http.StatusOK:
		return model.Done
	case r.status/100 == 4, strings.Contains(r.body, "nothing was written"):
		return model.Refused
	}
	return model.Unknown
}

// decode parses a successful reply.
func decode[T any](r reply) (v T, err error) {
	if r.status != http.StatusOK {
		return v, errors.New(r.String())
	}
	return v, json.Unmarshal([]byte(r.body), &v)
}

// withToken adds a token to each request, and a datacenter unless that is empty.
type withToken struct {
	next      http.RoundTripper
	token, dc string
}

func (t withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Consul-Token", t.token)
	if t.dc != "" {
		r.URL.RawQuery += "&dc=" + t.dc
	}
	return t.next.RoundTrip(r)
}

// endpoint returns the way from a host to the API of dc1.
func (h *host) endpoint() workload.Endpoint {
	if h.Datacenter != model.Home {
		return workload.Endpoint{Agent: h.Label, Transport: withToken{h.transport, managementToken, model.Home}}
	}
	return workload.Endpoint{Agent: h.Label, Node: h.Node, Transport: withToken{h.transport, managementToken, ""}}
}

// withParameter adds a parameter to a path.
func withParameter(path, parameter string) string {
	if strings.Contains(path, "?") {
		return path + "&" + parameter
	}
	return path + "?" + parameter
}

// callHome is call for a request to dc1, which an agent of dc2 forwards.
func (h *host) callHome(method, path, body string) reply {
	if h.Datacenter != model.Home {
		path = withParameter(path, "dc="+model.Home)
	}
	return h.call(method, path, body)
}

// call sends a request to the host's agent, with the management token.
func (h *host) call(method, path, body string) reply {
	return h.callWith(managementToken, method, path, body)
}

func (h *host) callWith(token, method, path, body string) reply {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return replyOf(h.send(ctx, token, method, path, body))
}

// send may be called from any goroutine.
func (h *host) send(ctx context.Context, token, method, path, body string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://127.0.0.1:8500"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := withToken{h.transport, token, ""}.RoundTrip(req)
	if err == nil && resp.StatusCode == http.StatusOK {
		h.tally.count(pathGroup, req.URL.Path)
	}
	return resp, err
}

func replyOf(resp *http.Response, err error) reply {
	if err != nil {
		return reply{body: err.Error()}
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return reply{body: err.Error()}
	}
	return reply{resp.StatusCode, string(data)}
}

// demand sends a request that must succeed, because the cluster is healthy.
func (h *host) demand(method, path, body string) reply {
	r := h.call(method, path, body)
	if r.status != http.StatusOK {
		broken("requests succeed in calm weather", "%s %s at %s: %v", method, path, h.Label, r)
	}
	return r
}

// parsed returns the content of a reply that must have succeeded.
func parsed[T any](r reply) T {
	v, err := decode[T](r)
	if err != nil {
		broken("replies have the documented form", "%v: %v", r, err)
	}
	return v
}

// insist repeats a request until it succeeds. It is for a cluster that is just starting.
func (h *host) insist(method, path, body string) reply {
	return h.insistWith(managementToken, method, path, body)
}

func (h *host) insistWith(token, method, path, body string) reply {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		r := h.callWith(token, method, path, body)
		if r.status == http.StatusOK {
			return r
		}
		if time.Now().After(deadline) {
			broken("a new cluster works", "%s %s at %s: %v", method, path, h.Label, r)
		}
	}
}
