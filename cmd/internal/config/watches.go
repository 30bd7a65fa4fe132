package config

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/watch"
)

// Watch is a configured watch with its handler, a script or an HTTP request.
type Watch struct {
	Plan    watch.Plan
	Args    []string      // the script; empty for an HTTP handler
	Timeout time.Duration // of the handler; positive
	HTTP    WatchHTTP
	Token   acl.Secret `json:"-"` // for reads; empty means the agent's default. It is not part of Name
}

// Name identifies a watch by a hash of its JSON form, including the handler. Renaming a field changes the name.
func (w *Watch) Name() string {
	text, err := json.Marshal(w)
	if err != nil {
		panic(err) // all fields can be encoded
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// WatchHTTP is the request that an HTTP handler sends on each change.
type WatchHTTP struct {
	URL           string
	Method        string
	Header        map[string][]string
	TLSSkipVerify bool
}

// Default handler timeouts, and the limit on watches.
const (
	scriptHandlerTimeout = 10 * time.Minute
	httpHandlerTimeout   = 10 * time.Second
	maxWatches           = 256
)

// watchDefinition is a watch as written in files.
type watchDefinition struct {
	Type        string     `key:"type"`
	Key         string     `key:"key"`
	Prefix      string     `key:"prefix"`
	Service     string     `key:"service"`
	Tags        any        `key:"tag"` // a string or a list of strings
	PassingOnly bool       `key:"passingonly"`
	State       string     `key:"state"`
	Name        string     `key:"name"`
	Filter      string     `key:"filter"`
	Stale       bool       `key:"stale"`
	Datacenter  string     `key:"datacenter"`
	Token       acl.Secret `key:"token"`

	HandlerType string        `key:"handler_type"` // script (default) or http
	Args        []string      `key:"args"`
	Timeout     time.Duration `key:"timeout"` // of a script; not in Consul
	HTTP        struct {
		Path          string              `key:"path"`
		Method        string              `key:"method"`
		Header        map[string][]string `key:"header"`
		Timeout       time.Duration       `key:"timeout"`
		TLSSkipVerify bool                `key:"tls_skip_verify"`
	} `key:"http_handler_config"`
}

// watches collects and validates the watches of all files.
func (b *builder) watches() {
	for _, s := range b.sources {
		for i, def := range s.keys.Watches {
			at := fmt.Sprintf("watches[%d]", i)
			if s.invalid(at) {
				continue
			}
			report := func(field, format string, args ...any) {
				b.problems = append(b.problems, s.pos.Problem(at+"."+field, fmt.Sprintf(format, args...)))
			}
			w := def.watch()
			w.Plan.Tags = def.tags(report)
			for _, p := range w.Plan.Validate() {
				report(p.Field, "%s", p.Message)
			}
			if def.handler(&w, report); len(w.Args) > 0 {
				b.requireScripts(s.pos.Problem(at+".args", "script handlers are off, like script checks; set enable_local_script_checks to true to run them"))
			}
			for _, other := range b.cfg.Watches {
				if reflect.DeepEqual(other, w) {
					report("type", "this watch is defined twice")
				}
			}
			b.cfg.Watches = append(b.cfg.Watches, w)
			if len(b.cfg.Watches) == maxWatches+1 {
				report("type", "more than %d watches", maxWatches)
			}
		}
	}
}

func (d *watchDefinition) watch() Watch {
	return Watch{Token: d.Token, Plan: watch.Plan{
		Type: d.Type, Key: d.Key, Prefix: d.Prefix, Service: d.Service, PassingOnly: d.PassingOnly, State: d.State,
		Name: d.Name, Filter: d.Filter, Stale: d.Stale, Datacenter: d.Datacenter, Fresh: d.Type == "event",
	}}
}

// tags returns the tags that an instance must have.
func (d *watchDefinition) tags(report func(field, format string, args ...any)) []string {
	list, isList := d.Tags.([]any)
	if !isList && d.Tags != nil {
		list = []any{d.Tags}
	}
	var out []string
	for _, v := range list {
		tag, ok := v.(string)
		if !ok || tag == "" {
			report("tag", "is neither a tag nor a list of tags")
			return nil
		}
		out = append(out, tag)
	}
	return out
}

// handler validates the handler and copies it to w.
func (d *watchDefinition) handler(w *Watch, report func(field, format string, args ...any)) {
	switch d.HandlerType {
	case "", "script":
		w.Args, w.Timeout = d.Args, scriptHandlerTimeout
		if d.Timeout != 0 {
			w.Timeout = d.Timeout
		}
		if len(d.Args) == 0 || d.Args[0] == "" {
			report("args", "is missing: the program to run and its arguments")
		}
		if w.Timeout < 0 {
			report("timeout", "%v is negative", w.Timeout)
		}
		if !reflect.ValueOf(d.HTTP).IsZero() {
			report("http_handler_config", "needs a handler_type of http")
		}
	case "http":
		d.request(w, report)
	default:
		report("handler_type", "%q is neither script nor http", d.HandlerType)
	}
}

func (d *watchDefinition) request(w *Watch, report func(field, format string, args ...any)) {
	h := d.HTTP
	w.HTTP = WatchHTTP{URL: h.Path, Method: h.Method, Header: h.Header, TLSSkipVerify: h.TLSSkipVerify}
	w.Timeout = httpHandlerTimeout
	if h.Timeout != 0 {
		w.Timeout = h.Timeout
	}
	if h.Method == "" {
		w.HTTP.Method = http.MethodPost
	}
	if u, err := url.Parse(h.Path); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		report("http_handler_config.path", "%q is not a URL such as \"http://127.0.0.1:9000/changed\"",
			catalog.RedactURL(h.Path))
	} else if _, err := http.NewRequest(w.HTTP.Method, h.Path, nil); err != nil {
		report("http_handler_config.method", "%v", err)
	}
	if w.Timeout < 0 {
		report("http_handler_config.timeout", "%v is negative", w.Timeout)
	}
	if len(d.Args) > 0 || d.Timeout != 0 {
		report("args", "and timeout are of scripts, and handler_type is http")
	}
}

func (b *builder) exec() {
	for _, line := range b.cfg.RemoteExecAllow {
		if words := strings.Fields(line); len(words) == 0 || words[0] == "*" {
			b.problem("remote_exec_allow", "%q names no program", line)
		}
	}
}
