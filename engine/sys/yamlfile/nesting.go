package yamlfile

import (
	"errors"
	"fmt"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// The parser and the index both store the full key of every value, so their memory grows with the product of a
// document's size and the length of its keys. These limits also apply after alias expansion, which can be exponential.
const (
	maxDepth    = 100      // nested lists and mappings
	maxValues   = 1 << 20  // in a document
	maxKeyBytes = 64 << 20 // the full keys of all values together
)

var (
	errTooDeep    = fmt.Errorf("lists and mappings are nested more than %d levels deep; check the brackets and the indentation", maxDepth)
	errLongKeys   = errors.New("the document has too many values under long keys; shorten the keys or split the file")
	errManyValues = fmt.Errorf("the document has more than %d values; use fewer aliases", maxValues)
)

// CheckNesting returns an *Error for a document that would take a YAML parser too much memory. Parse makes the same
// check; call it only before using another decoder.
func CheckNesting(text []byte) error { return checkNesting(lexer.Tokenize(string(text))) }

// level is an open bracket, list item or mapping key.
type level struct {
	opener   token.Type
	column   int // 0 for a bracket, which indentation does not close
	depth    int
	keyBytes int
}

// checkNesting estimates the depth and the key length at each token without building a tree.
func checkNesting(tokens token.Tokens) error {
	open, total := []level{{}}, 0
	top := func() level { return open[len(open)-1] }
	closeWhile := func(closes func(level) bool) {
		for top().column > 0 && closes(top()) {
			open = open[:len(open)-1]
		}
	}
	for _, t := range tokens {
		next := level{opener: t.Type, column: max(t.Position.Column, 1), depth: 1, keyBytes: 1}
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			next.column = 0
		case token.SequenceEntryType:
			// A list may be indented no further than its key.
			closeWhile(func(l level) bool { return l.column > next.column || l.column == next.column && l.opener == t.Type })
		case token.MappingKeyType, token.MappingValueType:
			if t.Type == token.MappingValueType && t.Prev != nil {
				next.column, next.keyBytes = max(min(next.column, t.Prev.Position.Column), 1), 1+len(t.Prev.Value)
			}
			closeWhile(func(l level) bool { return l.column >= next.column })
			if top().opener == token.MappingStartType {
				next.depth = 0 // the brace was counted
			}
		case token.CollectEntryType, token.SequenceEndType, token.MappingEndType:
			closeWhile(func(level) bool { return true })
			if t.Type != token.CollectEntryType && len(open) > 1 {
				open = open[:len(open)-1]
			}
			next = level{}
		default:
			continue
		}
		if next != (level{}) {
			next.depth, next.keyBytes = next.depth+top().depth, next.keyBytes+top().keyBytes
			open = append(open, next)
		}
		if total += top().keyBytes; total > maxKeyBytes {
			return &Error{Line: t.Position.Line, Err: errLongKeys}
		}
		if top().depth > maxDepth {
			return &Error{Line: t.Position.Line, Err: errTooDeep}
		}
	}
	return nil
}

// expansion is the size of a document with its aliases expanded.
type expansion struct{ values, keyBytes int }

// check adds the values below n, which is at the given depth and has a full key of about keyBytes.
func (e *expansion) check(n *node, depth, keyBytes int) error {
	for _, child := range n.children {
		childKeyBytes := keyBytes + 1 + len(child.name)
		e.values, e.keyBytes = e.values+1, e.keyBytes+childKeyBytes
		switch {
		case depth > maxDepth:
			return &Error{Line: child.line, Err: errTooDeep}
		case e.values > maxValues:
			return errManyValues
		case e.keyBytes > maxKeyBytes:
			return errLongKeys
		}
		if err := e.check(child, depth+1, childKeyBytes); err != nil {
			return err
		}
	}
	return nil
}
