package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
)

// The index stores the full key of every value, so its memory grows with the product of a
// document's size and the length of its keys. These limits also apply after alias expansion, which can be exponential.
const (
	maxDepth    = 100      // nested lists and mappings
	MaxValues   = 1 << 20  // in a file
	maxKeyBytes = 64 << 20 // the full keys of all values together
)

var (
	errTooDeep    = fmt.Errorf("lists and mappings are nested more than %d levels deep; check the brackets and the indentation", maxDepth)
	errLongKeys   = errors.New("the document has too many values under long keys; shorten the keys or split the file")
	errManyValues = fmt.Errorf("the document has more than %d values; use fewer aliases", MaxValues)
)

// checkSize rejects text that would exhaust memory before its values could be counted: the parser allocates several
// hundred bytes for each. It counts the marks that can start a value, even in strings and comments.
func checkSize(text []byte) error {
	count := func(marks ...string) (n int) {
		for _, mark := range marks {
			n += bytes.Count(text, []byte(mark))
		}
		return n
	}
	if count("\n", ",", "[", "{", "- ", "? ")-count(",\n", "[\n", "{\n") > MaxValues {
		return &Error{Err: fmt.Errorf("the file has more than %d lines and values; check the path, or split it", MaxValues)}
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
		case e.values > MaxValues:
			return &Error{Line: child.line, Err: errManyValues}
		case e.keyBytes > maxKeyBytes:
			return &Error{Line: child.line, Err: errLongKeys}
		}
		if err := e.check(child, depth+1, childKeyBytes); err != nil {
			return err
		}
	}
	return nil
}
