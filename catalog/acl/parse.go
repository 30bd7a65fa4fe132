package acl

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
)

// Bounds of a policy.
const (
	MaxRulesSize = 256 << 10 // bytes of text; parsing takes some sixty times as much memory
	MaxRules     = 8192
	maxShown     = 5 // faults that an error tells of
)

// ruleText is a policy as people write it. A label stands before each policy: {"app/": {"policy": "read"}}.
type ruleText struct {
	ACL           string `key:"acl"`
	Keyring       string `key:"keyring"`
	Operator      string `key:"operator"`
	Agent         any    `key:"agent"`
	AgentPrefix   any    `key:"agent_prefix"`
	Event         any    `key:"event"`
	EventPrefix   any    `key:"event_prefix"`
	Key           any    `key:"key"`
	KeyPrefix     any    `key:"key_prefix"`
	Node          any    `key:"node"`
	NodePrefix    any    `key:"node_prefix"`
	Query         any    `key:"query"`
	QueryPrefix   any    `key:"query_prefix"`
	Service       any    `key:"service"`
	ServicePrefix any    `key:"service_prefix"`
	Session       any    `key:"session"`
	SessionPrefix any    `key:"session_prefix"`
}

// foreign are resources that Consul has and muster does not. Policies that name them are accepted.
var foreign = []string{"mesh", "peering", "identity", "identityprefix", "namespace", "namespaceprefix", "partition", "partitionprefix"}

// ParseRules returns the rules of a policy in HCL or JSON. An error names the place of each fault.
func ParseRules(text string) ([]Rule, error) {
	if len(text) > MaxRulesSize {
		return nil, errorf(TooLarge, "Failed to parse ACL rules: the text has %d bytes, the limit is %d", len(text), MaxRulesSize)
	}
	var p parser
	text = strings.TrimPrefix(text, "\ufeff") // some editors leave a byte order mark
	for _, piece := range split([]byte(text)) {
		p.parse(piece)
		if len(p.rules) > MaxRules {
			return nil, errorf(TooLarge, "Failed to parse ACL rules: there are more than %d", MaxRules)
		}
		if len(p.problems) > maxShown {
			break
		}
	}
	if len(p.problems) > 0 {
		more := ""
		if len(p.problems) > maxShown {
			p.problems, more = p.problems[:maxShown], "; and more"
		}
		return nil, errorf(Invalid, "Failed to parse ACL rules: %s%s", p.problems.Join("; "), more)
	}
	return p.rules, nil
}

type parser struct {
	rules    []Rule
	problems decode.Problems
	shapes   decode.Shapes

	at       decode.Positions // in the present piece
	resource Resource
	prefix   bool
}

// parse adds the rules of a piece.
func (p *parser) parse(from piece) {
	known := len(p.problems)
	var t ruleText
	p.problems = append(p.problems, decode.Decode("", from.text, &t, decode.Options{
		File: true, Shapes: &p.shapes, Positions: &p.at, MaxBytes: MaxRulesSize,
		Known: func(key decode.ForeignKey) (string, bool) { return "", slices.Contains(foreign, key.Path) },
	})...)
	p.plain(ACL, t.ACL)
	p.plain(Keyring, t.Keyring)
	p.plain(Operator, t.Operator)
	p.labelled(Agent, t.Agent, t.AgentPrefix)
	p.labelled(Event, t.Event, t.EventPrefix)
	p.labelled(Key, t.Key, t.KeyPrefix)
	p.labelled(Node, t.Node, t.NodePrefix)
	p.labelled(Query, t.Query, t.QueryPrefix)
	p.labelled(Service, t.Service, t.ServicePrefix)
	p.labelled(Session, t.Session, t.SessionPrefix)
	for i := range p.problems[known:] {
		if q := &p.problems[known+i]; q.Line == 1 {
			q.Line, q.Column = from.line, q.Column+from.column-1
		} else {
			q.Line += from.line - 1
		}
	}
}

// plain adds a rule without a label. Consul's clients write "" where they mean none.
func (p *parser) plain(r Resource, level string) {
	if p.resource, p.prefix = r, true; level != "" {
		p.rule("", level)
	}
}

func (p *parser) labelled(r Resource, exact, prefix any) {
	p.resource, p.prefix = r, false
	p.labels(exact)
	p.prefix = true
	p.labels(prefix)
}

// labels adds the rules of an object whose keys are labels, or of a list of such. Programs that turn HCL into JSON write lists.
func (p *parser) labels(v any) {
	switch v := v.(type) {
	case nil:
	case []any:
		for _, element := range v {
			p.labels(element)
		}
	case map[string]any:
		for _, label := range slices.Sorted(maps.Keys(v)) {
			p.bodies(label, v[label])
		}
	default:
		p.unlabelled()
	}
}

// bodies adds the rules of what stands behind a label.
func (p *parser) bodies(label string, v any) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			p.bodies(label, element)
		}
	case map[string]any:
		p.body(label, v)
	default:
		p.unlabelled()
	}
}

func (p *parser) unlabelled() {
	p.report(p.block(), `needs a label: %s { policy = "read" }`, p.label("NAME"))
}

func (p *parser) body(label string, body map[string]any) {
	level, given := "", false
	for _, key := range slices.Sorted(maps.Keys(body)) {
		switch decode.Fold(key) {
		case "policy":
			level, given = body[key].(string)
		case "intentions", "sentinel": // of Consul's mesh and enterprise versions
		default:
			p.report(p.label(label), `unknown key %.40q, a rule has the key "policy"`, key)
			return
		}
	}
	if !given {
		p.report(p.label(label), "has no policy, write %s", p.choice())
		return
	}
	p.rule(label, level)
}

// rule adds a rule if its level is one that the resource has.
func (p *parser) rule(label, text string) {
	level, ok := parseLevel(text)
	if !ok || level == List && p.resource != Key {
		p.report(p.label(label), "unknown policy %.40q, write %s", text, p.choice())
		return
	}
	p.rules = append(p.rules, Rule{Resource: p.resource, Name: label, Prefix: p.prefix, Level: level})
}

func (p *parser) choice() string {
	if p.resource == Key {
		return `"deny", "read", "list" or "write"`
	}
	return `"deny", "read" or "write"`
}

// block is the key of the present rules in the document.
func (p *parser) block() string {
	if p.prefix && p.resource.Named() {
		return p.resource.String() + "_prefix"
	}
	return p.resource.String()
}

// label names the rule for a label in a message.
func (p *parser) label(label string) string {
	if len(label) > 64 {
		label = strings.ToValidUTF8(label[:64], "") + "..."
	}
	return (&Rule{Resource: p.resource, Prefix: p.prefix, Name: label}).label()
}

// report places a fault at the block: of free values, such as labels, the decoder tells no place. In HCL that is the label.
func (p *parser) report(key, format string, args ...any) {
	problem := p.at.Problem(p.block(), fmt.Sprintf(format, args...))
	problem.Key = key
	p.problems = append(p.problems, problem)
}
