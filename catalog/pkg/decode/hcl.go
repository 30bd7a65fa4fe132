package decode

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
	"github.com/tailscale/hujson"
)

// parseHCL parses HCL 1, which Consul uses, into a JSON syntax tree, so that one decoder handles both. text must not
// contain "\r" before line feeds. Repeated blocks stay separate members, because only the decoder knows where a list is
// wanted; see [objectSchema.blocks].
func parseHCL(text []byte) (root *hujson.Value, problem *syntaxError) {
	c := &converter{}
	defer func() {
		if p := recover(); p != nil { // the library panics on bad escapes and numbers
			root, problem = nil, &syntaxError{c.at, "cannot be read as HCL: " + clip(strings.Map(printable, fmt.Sprint(p)), 80)}
		}
	}()
	if problem := scanHCL(text); problem != nil {
		return nil, problem
	}
	file, err := parser.Parse(text)
	if err != nil {
		return nil, syntaxHCL(text, err)
	}
	list, ok := file.Node.(*ast.ObjectList)
	if !ok {
		return nil, &syntaxError{0, "cannot be read as HCL"}
	}
	return c.items(list, 0), nil
}

// scanHCL checks brackets and quotes before the parser runs. The parser recurses without a limit, and reports an
// unclosed bracket only at the end of the file.
func scanHCL(text []byte) (problem *syntaxError) {
	s := scanner.New(text)
	s.Error = func(at token.Pos, message string) {
		if problem == nil {
			problem = &syntaxError{min(at.Offset, len(text)), rewordHCL(message)}
		}
	}
	var open []token.Token
	for {
		t := s.Scan()
		switch t.Type {
		case token.LBRACE, token.LBRACK:
			if open = append(open, t); len(open) > MaxDepth {
				return &syntaxError{t.Pos.Offset, "is nested too deep"}
			}
		case token.RBRACE, token.RBRACK:
			if len(open) == 0 || (open[len(open)-1].Type == token.LBRACE) != (t.Type == token.RBRACE) {
				return &syntaxError{t.Pos.Offset, fmt.Sprintf("unexpected '%s'", t.Text)}
			}
			open = open[:len(open)-1]
		case token.EOF:
			if problem == nil && len(open) > 0 {
				last := open[len(open)-1]
				return &syntaxError{last.Pos.Offset, fmt.Sprintf("'%s' is not closed", last.Text)}
			}
			return problem
		}
		if problem != nil {
			problem.offset = min(t.Pos.Offset, len(text))
			if t.Type == token.ILLEGAL {
				problem.message = fmt.Sprintf("unexpected %q", clip(t.Text, 40))
			}
			return problem
		}
	}
}

// syntaxHCL locates a parser error and rewords it in terms of the file.
func syntaxHCL(text []byte, err error) *syntaxError {
	at, ok := errors.AsType[*parser.PosError](err)
	if !ok {
		return &syntaxError{0, rewordHCL(err.Error())}
	}
	offset := min(at.Pos.Offset, len(text))
	rest := text[offset:]
	if end := bytes.IndexAny(rest, " \t\n,}]"); end > 0 {
		rest = rest[:end]
	}
	word := clip(strings.Map(printable, string(rest)), 40)
	message := at.Err.Error()
	switch {
	case strings.HasPrefix(message, "Unknown token") && strings.Contains(message, "IDENT"),
		strings.HasPrefix(message, "unexpected token while parsing list: IDENT"):
		return &syntaxError{offset, fmt.Sprintf("text needs quotes: %q", word)}
	case strings.HasPrefix(message, "Unknown token"), strings.HasPrefix(message, "unexpected token"), strings.HasPrefix(message, "expected: IDENT"):
		return &syntaxError{offset, fmt.Sprintf("unexpected %q", word)}
	}
	return &syntaxError{offset, rewordHCL(message)}
}

// rewordHCL replaces the library's token names.
func rewordHCL(message string) string {
	message = strings.NewReplacer("literal not terminated", "string is not closed on its line", "comment not terminated", "comment is not closed",
		"LBRACE", "'{'", "RBRACE", "'}'", "LBRACK", "'['", "RBRACK", "']'", "COMMA", "','", "ASSIGN", "'='", "EOF", "the end of the file").Replace(message)
	return clip(strings.Map(printable, message), 120)
}

// converter converts an HCL syntax tree to JSON's.
type converter struct{ at int } // offset of the last token

func (c *converter) items(list *ast.ObjectList, offset int) *hujson.Value {
	object := &hujson.Object{}
	for _, item := range list.Items {
		value := c.node(item.Val)
		// service "web" {...} is the same as service { web {...} }.
		for i := len(item.Keys) - 1; i > 0; i-- {
			inner := &hujson.Object{Members: []hujson.ObjectMember{{Name: c.literal(item.Keys[i].Token), Value: value}}}
			value = hujson.Value{StartOffset: item.Keys[i].Pos().Offset, Value: inner}
		}
		object.Members = append(object.Members, hujson.ObjectMember{Name: c.literal(item.Keys[0].Token), Value: value})
	}
	return &hujson.Value{StartOffset: offset, Value: object}
}

func (c *converter) node(n ast.Node) hujson.Value {
	switch x := n.(type) {
	case *ast.ObjectType:
		return *c.items(x.List, x.Lbrace.Offset)
	case *ast.ListType:
		array := &hujson.Array{}
		for _, e := range x.List {
			array.Elements = append(array.Elements, c.node(e))
		}
		return hujson.Value{StartOffset: x.Lbrack.Offset, Value: array}
	case *ast.LiteralType:
		return c.literal(x.Token)
	}
	panic(fmt.Sprintf("unexpected %T", n))
}

// literal converts a token to a JSON literal.
func (c *converter) literal(t token.Token) hujson.Value {
	c.at = t.Pos.Offset
	var text []byte
	switch {
	case (t.Type == token.NUMBER || t.Type == token.FLOAT) && json.Valid([]byte(t.Text)):
		text = []byte(t.Text)
	case t.Type == token.FLOAT:
		text = strconv.AppendFloat(nil, t.Value().(float64), 'g', -1, 64)
	case t.Type == token.NUMBER: // hexadecimal or octal
		text = strconv.AppendInt(nil, t.Value().(int64), 10)
	case t.Type == token.BOOL:
		text = []byte(t.Text)
	default:
		text = []byte(hujson.String(t.Value().(string)))
	}
	return hujson.Value{StartOffset: t.Pos.Offset, Value: hujson.Literal(text)}
}
