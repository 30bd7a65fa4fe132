// Package filter evaluates ?filter expressions the way Consul does.
package filter

import (
	"strings"

	"github.com/hashicorp/go-bexpr"
	"github.com/hashicorp/go-bexpr/grammar"

	"muster/catalog"
)

const (
	// maxSteps limits the work of parsing, which grows fast with nested parentheses.
	maxSteps = 1_000_000
	// maxDepth limits the work of evaluation. Each nested any or all multiplies it by the length of a list.
	maxDepth = 3
	// maxPatternSize limits the memory of all regular expressions in one expression; see [catalog.PatternSize].
	// Patterns without counted repetitions or Unicode classes stay below it, even if they fill the request's headers.
	maxPatternSize = 32 << 10
)

// Filter is a compiled expression. A nil Filter matches every row.
type Filter[T any] struct {
	match condition
}

// badFilter is how Consul's error for an invalid expression starts. Clients match it.
const badFilter = "Failed to create boolean expression evaluator: "

// New compiles an expression for rows of the sample's type. It returns nil for an empty expression.
//
// Every comparison is tried on the sample, which must have one element in each list. So a bad selector or value is
// rejected even if there are no rows, or if short-circuiting would skip it.
func New[T any](text string, sample func() T) (*Filter[T], error) {
	if text == "" {
		return nil, nil
	}
	tree, err := parse(text)
	if err != nil {
		return nil, catalog.Errorf(catalog.Invalid, "filter: "+badFilter+"%w", err)
	}
	if nestingDepth(tree) > maxDepth {
		return nil, catalog.Errorf(catalog.Invalid, "filter: any and all may be nested %d deep, not more", maxDepth)
	}
	if patternSize(tree) > maxPatternSize {
		return nil, catalog.Errorf(catalog.Invalid, "filter: the regular expressions are too large; write + or * in place of counts such as {1000}")
	}
	match, err := compile(tree, sample())
	if err != nil {
		return nil, catalog.Errorf(catalog.Invalid, "filter: "+badFilter+"%w", err)
	}
	return &Filter[T]{match}, nil
}

// Only returns the rows that match, in order.
func (f *Filter[T]) Only(rows []T) ([]T, error) {
	if f == nil {
		return rows, nil
	}
	out := make([]T, 0, len(rows))
	for _, row := range rows {
		ok, err := f.match(row)
		if err != nil {
			return nil, catalog.Errorf(catalog.Invalid, "filter: %w", err)
		}
		if ok {
			out = append(out, row)
		}
	}
	return out, nil
}

// parse parses an expression. The parser reads "/x" and "" as JSON pointers, even in place of a value. Consul's clients
// do not use pointers, so plain strings are backquoted first.
func parse(text string) (grammar.Expression, error) {
	tree, err := grammar.Parse("", []byte(backquoted(text)), grammar.MaxExpressions(maxSteps))
	if err != nil {
		return nil, err
	}
	return tree.(grammar.Expression), nil
}

// backquoted turns every double-quoted string without escapes into a backquoted one.
func backquoted(text string) string {
	var b strings.Builder
	for {
		open := strings.IndexAny(text, "\"`")
		if open < 0 {
			break
		}
		length := strings.IndexByte(text[open+1:], text[open])
		if length < 0 {
			break
		}
		inner, end := text[open+1:open+1+length], open+length+2
		b.WriteString(text[:open])
		if text[open] == '`' || strings.ContainsAny(inner, "\\`") {
			b.WriteString(text[open:end])
		} else {
			b.WriteString("`" + inner + "`")
		}
		text = text[end:]
	}
	return b.String() + text
}

// nestingDepth returns how deeply collection expressions are nested.
func nestingDepth(tree grammar.Expression) int {
	switch e := tree.(type) {
	case *grammar.UnaryExpression:
		return nestingDepth(e.Operand)
	case *grammar.BinaryExpression:
		return max(nestingDepth(e.Left), nestingDepth(e.Right))
	case *grammar.CollectionExpression:
		return 1 + nestingDepth(e.Inner)
	}
	return 0
}

// patternSize adds up the sizes of an expression's regular expressions. It stops counting above the limit.
func patternSize(tree grammar.Expression) int {
	switch e := tree.(type) {
	case *grammar.UnaryExpression:
		return patternSize(e.Operand)
	case *grammar.BinaryExpression:
		return min(patternSize(e.Left)+patternSize(e.Right), maxPatternSize+1)
	case *grammar.CollectionExpression:
		return patternSize(e.Inner)
	case *grammar.MatchExpression:
		if op, _ := positive(e.Operator); op == grammar.MatchMatches {
			size, _ := catalog.PatternSize(e.Value.Raw) // bexpr reports syntax errors
			return size
		}
	}
	return 0
}

// condition evaluates one row.
type condition func(row any) (bool, error)

// compile turns a parsed expression into a condition. It evaluates "and", "or" and "not" itself, and passes each
// comparison and collection to bexpr.
func compile(tree grammar.Expression, sample any) (condition, error) {
	switch e := tree.(type) {
	case *grammar.UnaryExpression:
		operand, err := compile(e.Operand, sample)
		return negation(operand), err
	case *grammar.BinaryExpression:
		left, err := compile(e.Left, sample)
		if err != nil {
			return nil, err
		}
		right, err := compile(e.Right, sample)
		return junction(left, right, e.Operator == grammar.BinaryOpOr), err
	}
	eval, err := bexpr.CreateEvaluator(expression(tree, sample), bexpr.WithMaxExpressions(maxSteps))
	if err != nil {
		return nil, err
	}
	_, err = eval.Evaluate(sample)
	return eval.Evaluate, err
}

func negation(c condition) condition {
	return func(row any) (bool, error) {
		ok, err := c(row)
		return !ok && err == nil, err
	}
}

// junction is a short-circuiting "or" if decided is true, else "and".
func junction(left, right condition, decided bool) condition {
	return func(row any) (bool, error) {
		if ok, err := left(row); err != nil || ok == decided {
			return ok, err
		}
		return right(row)
	}
}
