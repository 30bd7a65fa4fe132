package acl

import (
	"bytes"
	"unicode/utf8"

	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
)

// piece is a part of a text that is decoded by itself.
type piece struct {
	text         []byte
	line, column int // of its first byte, from 1
}

// split cuts HCL into its blocks. A policy has many blocks of one name, each with a label of its own, and the decoder
// takes a second one for a mistake. JSON, and what the scanner cannot read, stays one piece: the decoder judges it.
func split(text []byte) []piece {
	whole := []piece{{text, 1, 1}}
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
	begins[0] = 0 // with the comments before it
	return cut(text, begins)
}

// cut returns the pieces that begin at rising offsets.
func cut(text []byte, begins []int) []piece {
	pieces := make([]piece, len(begins))
	line, column := 1, 1
	for i, at := range begins {
		end := len(text)
		if i+1 < len(begins) {
			end = begins[i+1]
		}
		part := text[at:end]
		pieces[i] = piece{part, line, column}
		if last := bytes.LastIndexByte(part, '\n'); last >= 0 {
			line += bytes.Count(part, []byte("\n"))
			part, column = part[last+1:], 1
		}
		column += utf8.RuneCount(part)
	}
	return pieces
}

// maxLabels is how many words may precede the '{' of a block. Each is one level of nesting for the decoder.
const maxLabels = 16

// checkLabels refuses a new policy that has a block with too many labels. [ParseRules] does not call it: a stored policy must
// mean the same on servers of all releases.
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
