// Package filter keeps the rows that a ?filter expression describes, as Consul does.
package filter

import (
	"strings"

	"github.com/hashicorp/go-bexpr"
	"github.com/hashicorp/go-bexpr/grammar"

	"muster/catalog"
)

const (
	// maxSteps bounds the work of parsing an expression, which grows fast with nested parentheses.
	maxSteps = 1_000_000
	// maxDepth bounds the work of evaluating one: each any or all within
	// another multiplies it by the length of a list.
	maxDepth = 3
	// maxPatternSize bounds the memory of all regular expressions in one expression; see [catalog.PatternSize]. Patterns
	// without counted repetitions and Unicode classes stay below it, even if they fill the request's header.
	maxPatternSize = 32 << 10
)

// Filter is a compiled expression; nil keeps every row.
type Filter[T any] struct {
	keeps condition
}

// badFilter is how Consul begins to tell of an expression that it cannot read. Clients look for the words.
const badFilter = "Failed to create boolean expression evaluator: "

// New compiles an expression, "" being none, for rows like the sample, which must have one element
// in each list: every comparison is tried on it, so that a wrong selector or value
// is refused even when there are no rows, or "and" would not get that far.
func New[T any](text string, sample func() T) (*Filter[T], error) {
	if text == "" {
		return nil, nil
	}
	tree, err := parse(text)
	if err != nil {
		return nil, catalog.Errorf(catalog.Invalid, "filter: "+badFilter+"%w", err)
	}
	if nested(tree) > maxDepth {
		return nil, catalog.Errorf(catalog.Invalid, "filter: any and all may be nested %d deep, not more", maxDepth)
	}
	if patternSize(tree) > maxPatternSize {
		return nil, catalog.Errorf(catalog.Invalid, "filter: the regular expressions are too large; write + or * in place of counts such as {1000}")
	}
	keeps, err := compile(tree, sample())
	if err != nil {
		return nil, catalog.Errorf(catalog.Invalid, "filter: "+badFilter+"%w", err)
	}
	return &Filter[T]{keeps}, nil
}

// Only returns the rows that the filter keeps, in order.
func (f *Filter[T]) Only(rows []T) ([]T, error) {
	if f == nil {
		return rows, nil
	}
	out := make([]T, 0, len(rows))
	for _, row := range rows {
		ok, err := f.keeps(row)
		if err != nil {
			return nil, catalog.Errorf(catalog.Invalid, "filter: %w", err)
		}
		if ok {
			out = append(out, row)
		}
	}
	return out, nil
}

// parse parses an expression. The parser would read "/x" and "" as JSON
// pointers even where a value stands; Consul's clients know no pointers, so plain
// strings are handed to it between backquotes.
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

// nested returns how deep collections stand within one another.
func nested(tree grammar.Expression) int {
	switch e := tree.(type) {
	case *grammar.UnaryExpression:
		return nested(e.Operand)
	case *grammar.BinaryExpression:
		return max(nested(e.Left), nested(e.Right))
	case *grammar.CollectionExpression:
		return 1 + nested(e.Inner)
	}
	return 0
}

// patternSize adds up the regular expressions of an expression. It stops counting above the limit.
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

// condition decides on one row.
type condition func(row any) (bool, error)

// compile makes a condition of a parsed expression. "and", "or" and "not"
// are evaluated here; comparisons and collections go to bexpr one by one.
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

// junction is "or" when decided is true, else "and": the left side decides alone if it can.
func junction(left, right condition, decided bool) condition {
	return func(row any) (bool, error) {
		if ok, err := left(row); err != nil || ok == decided {
			return ok, err
		}
		return right(row)
	}
}
