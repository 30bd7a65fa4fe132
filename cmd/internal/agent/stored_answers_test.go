package agent

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/contrib/testkit/testwait"
)

// expectAnswers waits until the agents give the answers that the release gave.
func (c *storedCluster) expectAnswers(when string, requests httpAnswers, queries dnsAnswers) {
	c.t.Helper()
	for _, want := range requests {
		what := fmt.Sprintf("%s: GET %s at %s", when, want.Path, want.Host)
		c.await(what, func() error { return c.compareHTTP(want) })
	}
	for _, want := range queries {
		what := fmt.Sprintf("%s: %s %s at %s", when, want.Name, want.Type, want.Host)
		c.await(what, func() error { return c.compareDNS(want) })
	}
}

// await is testwait.NoError with long pauses, which cost nothing in virtual time and save many requests.
func (c *storedCluster) await(what string, check func() error) {
	c.t.Helper()
	testwait.NoError(c.t, what, func() error {
		err := check()
		if err != nil {
			time.Sleep(250 * time.Millisecond)
		}
		return err
	})
}

// httpAnswer is a GET request, and what the release has answered.
type httpAnswer struct {
	Host, Path, Token string
	Status            int
	Body              any // nil unless Status is 200
}

type httpAnswers []httpAnswer

func (all httpAnswers) at(hosts []string) httpAnswers {
	return slices.DeleteFunc(slices.Clone(all), func(a httpAnswer) bool { return !slices.Contains(hosts, a.Host) })
}

// local returns the answers about an agent's own registrations.
func (all httpAnswers) local() httpAnswers {
	return slices.DeleteFunc(slices.Clone(all), func(a httpAnswer) bool { return !strings.HasPrefix(a.Path, "/v1/agent/") })
}

// inSnapshots leaves out the events, because a restore empties their list.
func (all httpAnswers) inSnapshots() httpAnswers {
	return slices.DeleteFunc(slices.Clone(all), func(a httpAnswer) bool { return a.Path == "/v1/event/list" })
}

func (c *storedCluster) compareHTTP(want httpAnswer) error {
	status, body, err := c.send(want.Host, http.MethodGet, want.Path, want.Token, "")
	if err != nil {
		return err
	}
	if status != want.Status {
		return fmt.Errorf("got %d %s, want %d", status, body, want.Status)
	}
	if status != http.StatusOK {
		return nil
	}

	var got any
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	if strings.HasPrefix(want.Path, "/v1/health/state/") {
		got = withoutHoldAliases(got)
		want.Body = withoutHoldAliases(want.Body)
	}
	return compareJSON("answer", got, want.Body, changingFields(want.Path))
}

// withoutHoldAliases returns a list of checks with one entry for each hold. Since 0.2.0, the API shows a hold a second
// time under Consul's ID for maintenance. That entry is not stored.
func withoutHoldAliases(answer any) any {
	checks, _ := answer.([]any)
	return slices.DeleteFunc(slices.Clone(checks), func(entry any) bool {
		check, _ := entry.(map[string]any)
		id, _ := check["CheckID"].(string)
		return check["Name"] == "Maintenance Hold" && !strings.Contains(id, ":_hold:")
	})
}

// changingFields returns the fields of an answer that may change although no data is lost.
func changingFields(path string) []string {
	switch {
	case strings.HasPrefix(path, "/v1/catalog/"), strings.HasPrefix(path, "/v1/health/"):
		// Agents write their nodes and checks again when they start.
		return []string{"ModifyIndex"}
	case strings.HasPrefix(path, "/v1/operator/dnssec"):
		// A restore keeps the keys that are in use, and writes them again.
		return []string{"ModifyIndex"}
	case strings.HasPrefix(path, "/v1/history"):
		return []string{"Ends"}
	}
	return nil
}

// compareJSON returns an error if got lacks a part of want. Objects may have gained fields since the release.
func compareJSON(path string, got, want any, ignored []string) error {
	switch want := want.(type) {
	case map[string]any:
		object, _ := got.(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if slices.Contains(ignored, key) {
				continue
			}
			if err := compareJSON(path+"."+key, object[key], want[key], ignored); err != nil {
				return err
			}
		}
	case []any:
		list, _ := got.([]any)
		if len(list) != len(want) {
			return fmt.Errorf("%s has %d entries, want %d:\n got %v\nwant %v", path, len(list), len(want), got, want)
		}
		for i := range want {
			if err := compareJSON(fmt.Sprintf("%s[%d]", path, i), list[i], want[i], ignored); err != nil {
				return err
			}
		}
	default:
		if got != want {
			return fmt.Errorf("%s is %#v, want %#v", path, got, want)
		}
	}
	return nil
}

func (c *storedCluster) send(host, method, path, token, body string) (status int, answer []byte, err error) {
	a := c.agents[host]
	url := "http://" + a.HTTPAddrs()[0].String() + path
	req, err := http.NewRequestWithContext(c.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("X-Consul-Token", token)

	resp, err := a.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()

	answer, err = io.ReadAll(resp.Body)
	return resp.StatusCode, answer, err
}

func (c *storedCluster) mustSend(host, method, path, body string) {
	c.t.Helper()
	status, answer, err := c.send(host, method, path, c.ManagementToken, body)
	if err != nil || status != http.StatusOK {
		c.t.Fatalf("%s %s at %s: %d %s %v", method, path, host, status, answer, err)
	}
}

// dnsAnswer is a query, and what the release has answered.
type dnsAnswer struct {
	Host, Name, Type string
	Code             string
	Records          []string // only their data, as dig +short prints it
}

type dnsAnswers []dnsAnswer

func (all dnsAnswers) at(hosts []string) dnsAnswers {
	return slices.DeleteFunc(slices.Clone(all), func(a dnsAnswer) bool { return !slices.Contains(hosts, a.Host) })
}

func (c *storedCluster) compareDNS(want dnsAnswer) error {
	a := c.agents[want.Host]
	conn, err := a.dial(c.t.Context(), "tcp", a.DNSAddrs()[0].String())
	if err != nil {
		return err
	}
	defer conn.Close()

	query := new(dns.Msg).SetQuestion(dns.Fqdn(want.Name), dns.StringToType[want.Type])
	reply, _, err := new(dns.Client).ExchangeWithConnContext(c.t.Context(), query, &dns.Conn{Conn: conn})
	if err != nil {
		return err
	}

	var records []string
	for _, record := range reply.Answer {
		records = append(records, strings.TrimPrefix(record.String(), record.Header().String()))
	}
	slices.Sort(records)

	code := dns.RcodeToString[reply.Rcode]
	if code != want.Code || !slices.Equal(records, slices.Sorted(slices.Values(want.Records))) {
		return fmt.Errorf("got %s %q, want %s %q", code, records, want.Code, want.Records)
	}
	return nil
}
