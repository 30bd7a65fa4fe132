package bundle

import (
	"net/url"
	"strconv"
	"time"
)

// source is a file of the bundle that comes from one request.
type source struct {
	capture     string // name of the capture that includes it
	file        string
	path        string
	when        schedule
	params      url.Values
	profile     bool          // needs enable_debug
	maxDuration time.Duration // caps the duration of a timed profile; 0 for other sources
	// redact removes secrets. It is nil if the source cannot contain any.
	redact func([]byte) ([]byte, error)
}

// schedule says when a source is fetched.
type schedule int

const (
	once       schedule = iota // at the start
	periodic                   // in every interval
	concurrent                 // once, concurrently with everything else
)

// sources lists everything except the log and doctor's findings.
var sources = []source{
	{capture: "agent", file: "agent.json", path: "/v1/agent/self", redact: redactJSON},
	{capture: "host", file: "host.json", path: "/v1/agent/host", redact: redactJSON},
	{capture: "members", file: "members.json", path: "/v1/agent/members", redact: redactJSON},
	{capture: "checks", file: "checks.json", path: "/v1/agent/checks/standing", redact: redactJSON},
	{capture: "operator", file: "raft.json", path: "/v1/operator/raft/configuration", params: url.Values{"stale": {""}}, redact: redactJSON},
	{capture: "operator", file: "autopilot.json", path: "/v1/operator/autopilot/state", redact: redactJSON},
	{capture: "operator", file: "autopilot-config.json", path: "/v1/operator/autopilot/configuration", params: url.Values{"stale": {""}}, redact: redactJSON},
	{capture: "operator", file: "usage.json", path: "/v1/operator/usage", params: url.Values{"stale": {""}}, redact: redactJSON},

	{capture: "metrics", file: "metrics.json", path: "/v1/agent/metrics", when: periodic},
	{capture: "metrics", file: "metrics.prom", path: "/v1/agent/metrics", when: periodic, params: url.Values{"format": {"prometheus"}}},
	{capture: "pprof", file: "heap.prof", path: "/debug/pprof/heap", when: periodic, profile: true},
	{capture: "pprof", file: "goroutine.prof", path: "/debug/pprof/goroutine", when: periodic, profile: true},

	{capture: "pprof", file: "profile.prof", path: "/debug/pprof/profile", when: concurrent, profile: true, maxDuration: 30 * time.Second},
	{capture: "pprof", file: "trace.out", path: "/debug/pprof/trace", when: concurrent, profile: true, maxDuration: 5 * time.Second},
}

func (s *source) query(cfg *Config) url.Values {
	if s.maxDuration == 0 {
		return s.params
	}
	seconds := max(1, int(min(s.maxDuration, cfg.Duration).Seconds()))
	return url.Values{"seconds": {strconv.Itoa(seconds)}}
}

// Captures returns the names of all captures.
func Captures() []string {
	return []string{"agent", "checks", "doctor", "host", "logs", "members", "metrics", "operator", "pprof"}
}
