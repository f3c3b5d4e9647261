package yamlfile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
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

// checkNesting estimates the depth and the key length at each token without building a tree. It uses the parser's own
// grouping of tokens, so a key is whatever the parser takes for one.
func checkNesting(tokens token.Tokens) error {
	var n nesting
	for _, doc := range documents(tokens) {
		n = nesting{total: n.total}
		for _, t := range doc.Group.Tokens {
			switch n.add(t); {
			case n.total > maxKeyBytes:
				return &Error{Line: t.Line(), Err: errLongKeys}
			case n.top().depth > maxDepth:
				return &Error{Line: t.Line(), Err: errTooDeep}
			}
		}
	}
	return nil
}

// documents groups tokens as the parser does. It returns nothing if the parser rejects them before it builds a tree.
func documents(tokens token.Tokens) []*parser.Token {
	if tokens.InvalidToken() != nil {
		return nil
	}
	docs, _ := parser.CreateGroupedTokens(slices.DeleteFunc(slices.Clone(tokens), func(t *token.Token) bool { return t.Type == token.CommentType }))
	return docs
}

// level is an open bracket, list item or mapping key.
type level struct {
	opener       token.Type // MappingKeyType for every form of key
	line, column int
	inBraces     bool // a key directly within braces, whose value can have any indentation
	depth        int
	keyBytes     int
}

func (l level) isBracket() bool {
	return l.opener == token.SequenceStartType || l.opener == token.MappingStartType
}

// awaited says which tokens the parser would take for the value of the innermost level.
type awaited int

const (
	noValue awaited = iota
	indentedValue
	anyValue
)

// nesting follows the levels that the parser opens. The parser nests more than YAML allows: for example, whatever
// follows a tag is its value, regardless of indentation.
type nesting struct {
	open   []level
	awaits awaited
	total  int // bytes in the full keys so far
}

func (n *nesting) top() level {
	if len(n.open) == 0 {
		return level{}
	}
	return n.open[len(n.open)-1]
}

func (n *nesting) add(t *parser.Token) {
	awaits := n.awaits
	n.awaits = noValue
	next := level{opener: t.Type(), line: t.Line(), column: t.Column(), depth: 1, keyBytes: 1}
	switch group := t.GroupType(); {
	case group == parser.TokenGroupMapKey, group == parser.TokenGroupMapKeyValue:
		next.opener = token.MappingKeyType
		n.closeSibling(next, awaits)
		if next.inBraces = n.top().opener == token.MappingStartType; next.inBraces {
			next.depth = 0 // the brace was counted
		}
		switch {
		case group == parser.TokenGroupMapKeyValue:
			t = t.Group.First()
		case next.inBraces:
			n.awaits = anyValue
		default:
			n.awaits = indentedValue
		}
		next.keyBytes = textBytes(t)
		n.push(next)
	case group == parser.TokenGroupAnchorName:
		if n.awaits = anyValue; awaits == indentedValue && next.line == n.top().line {
			n.awaits = indentedValue
		}
	case group != parser.TokenGroupNone: // a scalar
	case next.opener == token.TagType:
		n.awaits = anyValue
	case next.opener == token.SequenceEntryType:
		n.closeSibling(next, awaits)
		n.push(next)
		n.awaits = indentedValue
	case next.isBracket():
		n.push(next)
	case next.opener == token.CollectEntryType:
		n.closeToBracket(func(level) bool { return false })
		n.total += n.top().keyBytes
	case next.opener == token.SequenceEndType, next.opener == token.MappingEndType:
		// A block mapping within brackets consumes a brace in its own column, and the brackets stay open.
		consumed := n.closeToBracket(func(l level) bool {
			return next.opener == token.MappingEndType && l.opener == token.MappingKeyType && !l.inBraces && l.column == next.column
		})
		if !consumed && len(n.open) > 0 {
			n.open = n.open[:len(n.open)-1]
		}
	}
}

func (n *nesting) push(l level) {
	l.depth, l.keyBytes = l.depth+n.top().depth, l.keyBytes+n.top().keyBytes
	n.open, n.total = append(n.open, l), n.total+l.keyBytes
}

// closeSibling closes the key or list item that next follows, unless next starts the awaited value.
func (n *nesting) closeSibling(next level, awaits awaited) {
	top := n.top()
	if awaits == anyValue || awaits == indentedValue && (next.column > top.column || next.column == top.column && next.opener != top.opener) {
		return
	}
	if n.closeToBracket(func(l level) bool { return l.opener == next.opener && l.column == next.column }) {
		n.open = n.open[:len(n.open)-1]
	}
}

// closeToBracket closes the levels within the innermost bracket. It stops early, and returns true, at one that matches.
func (n *nesting) closeToBracket(matches func(level) bool) bool {
	for ; len(n.open) > 0 && !n.top().isBracket(); n.open = n.open[:len(n.open)-1] {
		if matches(n.top()) {
			return true
		}
	}
	return false
}

// textBytes returns the length of a key, including its anchor, tag and punctuation.
func textBytes(t *parser.Token) (size int) {
	if t.Token != nil {
		return len(t.Token.Value)
	}
	for _, part := range t.Group.Tokens {
		size += textBytes(part)
	}
	return size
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
