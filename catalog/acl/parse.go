package acl

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"

	"muster/catalog/pkg/bom"
	"muster/catalog/pkg/decode"
)

// Limits of a policy.
const (
	MaxRulesSize = 256 << 10 // bytes of text; parsing takes about sixty times as much memory
	MaxRules     = 8192
	maxShown     = 5 // problems listed in one error
)

// ruleText is a policy as written. Labels are object keys: {"app/": {"policy": "read"}}.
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

// consulOnlyResources exist in Consul but not in muster. Policies may name them.
var consulOnlyResources = []string{"mesh", "peering", "identity", "identityprefix", "namespace", "namespaceprefix", "partition", "partitionprefix"}

// ParseRules parses a policy in HCL or JSON. An error names the position of each problem.
func ParseRules(text string) ([]Rule, error) {
	if len(text) > MaxRulesSize {
		return nil, errorf(TooLarge, "Failed to parse ACL rules: the text has %d bytes, the limit is %d", len(text), MaxRulesSize)
	}
	var p parser
	text = bom.Trim(text)
	for _, part := range splitBlocks([]byte(text)) {
		p.parse(part)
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

	at       decode.Positions // within the current block
	resource Resource
	prefix   bool
}

// parse adds the rules of one block.
func (p *parser) parse(from block) {
	known := len(p.problems)
	var t ruleText
	p.problems = append(p.problems, decode.Decode("", from.text, &t, decode.Options{
		File: true, Shapes: &p.shapes, Positions: &p.at, MaxBytes: MaxRulesSize,
		Known: func(key decode.ForeignKey) (string, bool) { return "", slices.Contains(consulOnlyResources, key.Path) },
	})...)
	p.unnamed(ACL, t.ACL)
	p.unnamed(Keyring, t.Keyring)
	p.unnamed(Operator, t.Operator)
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

// unnamed adds a rule without a label. Consul's clients send "" for no rule.
func (p *parser) unnamed(r Resource, level string) {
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

// labels adds the rules of an object keyed by label, or of a list of such objects. HCL-to-JSON converters write lists.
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

// bodies adds the rules under one label.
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
		case "intentions", "sentinel": // for Consul's mesh and enterprise edition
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

// rule adds a rule if the resource supports its level.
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

// block returns the document key of the current rules.
func (p *parser) block() string {
	if p.prefix && p.resource.Named() {
		return p.resource.String() + "_prefix"
	}
	return p.resource.String()
}

// label formats a rule's label for a message.
func (p *parser) label(label string) string {
	if len(label) > 64 {
		label = strings.ToValidUTF8(label[:64], "") + "..."
	}
	return (&Rule{Resource: p.resource, Prefix: p.prefix, Name: label}).label()
}

// report adds a problem at the current block. The decoder gives no position inside free-form values such as labels.
func (p *parser) report(key, format string, args ...any) {
	problem := p.at.Problem(p.block(), fmt.Sprintf(format, args...))
	problem.Key = key
	p.problems = append(p.problems, problem)
}

// block is a part of a policy that is decoded on its own.
type block struct {
	text         []byte
	line, column int // of its first byte, counted from 1
}

// splitBlocks splits HCL into its top-level blocks. A policy repeats block names with different labels, which the
// decoder would reject as duplicates. JSON and text with syntax errors stay whole, and the decoder reports on them.
func splitBlocks(text []byte) []block {
	whole := []block{{text, 1, 1}}
	var begins []int
	failed, ended, assigned, depth := false, true, false, 0
	s := scanner.New(text)
	s.Error = func(token.Pos, string) { failed = true }
	for {
		t := s.Scan()
		if failed || t.Type == token.ILLEGAL {
			return whole
		}
		if t.Type == token.EOF {
			break
		}
		if t.Type == token.COMMENT || t.Type == token.COMMA && ended {
			continue
		}
		if ended {
			begins, ended, assigned = append(begins, t.Pos.Offset), false, false
		}
		switch t.Type {
		case token.LBRACE, token.LBRACK:
			if len(begins) == 1 && begins[0] == t.Pos.Offset {
				return whole // JSON
			}
			depth++
		case token.RBRACE, token.RBRACK:
			if depth--; depth < 0 {
				return whole
			}
			ended = depth == 0
		case token.ASSIGN:
			assigned = true
		default:
			ended = depth == 0 && assigned
		}
	}
	if len(begins) < 2 {
		return whole
	}
	begins[0] = 0 // include the leading comments
	return cut(text, begins)
}

// cut splits text at ascending offsets.
func cut(text []byte, begins []int) []block {
	blocks := make([]block, len(begins))
	line, column := 1, 1
	for i, at := range begins {
		end := len(text)
		if i+1 < len(begins) {
			end = begins[i+1]
		}
		part := text[at:end]
		blocks[i] = block{part, line, column}
		if last := bytes.LastIndexByte(part, '\n'); last >= 0 {
			line += bytes.Count(part, []byte("\n"))
			part, column = part[last+1:], 1
		}
		column += utf8.RuneCount(part)
	}
	return blocks
}

// maxLabels is how many words may precede a block's '{'. Each adds a level of nesting in the decoder.
const maxLabels = 16

// checkLabels rejects a new policy with too many labels on a block. [ParseRules] does not call it, because a stored
// policy must mean the same in all releases.
func checkLabels(text string) error {
	s := scanner.New([]byte(text))
	s.Error = func(token.Pos, string) {} // ParseRules reports syntax errors
	for words := 0; ; {
		switch t := s.Scan(); t.Type {
		case token.EOF:
			return nil
		case token.COMMENT:
		case token.IDENT, token.STRING:
			if words++; words > maxLabels {
				return errorf(Invalid, `Failed to parse ACL rules: %d:%d: a block has too many labels, write one: key "NAME" { policy = "read" }`, t.Pos.Line, t.Pos.Column)
			}
		default:
			words = 0
		}
	}
}
