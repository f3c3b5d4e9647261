// Package yamlfile reads and writes YAML files that operators edit, such as the node configuration and the setup file.
//
// It accepts the encodings and line endings that package userfile accepts. Unlike a general YAML decoder, it keeps the
// literal text of a string value (0012 is not the number 10), reports all problems together, and gives the line and the
// key of each. A key is a dotted path with list indexes, such as audit.sinks[0].name.
package yamlfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"cryptoserve/engine/sys/userfile"
)

// Error is a problem at one place in a document. The caller adds the file name.
type Error struct {
	Line int    // 1-based; 0 if unknown
	Key  string // empty for a syntax error
	Err  error
}

func (e *Error) Error() string {
	text := e.Err.Error()
	if e.Key != "" {
		text = e.Key + ": " + text
	}
	if e.Line > 0 {
		text = fmt.Sprintf("line %d: %s", e.Line, text)
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }

// Errors returns the individual errors of an error that was built with errors.Join.
func Errors(err error) (list []error) {
	joined, ok := err.(interface{ Unwrap() []error }) // a wrapped join is a single error
	switch {
	case err == nil:
		return nil
	case !ok:
		return []error{err}
	}
	for _, e := range joined.Unwrap() {
		list = append(list, Errors(e)...)
	}
	return list
}

// ErrEmpty is returned for a file that contains only whitespace and comments.
var ErrEmpty = errors.New("the file is empty; check the path")

// Document is a parsed YAML document.
type Document struct {
	// NullIsText reports whether an unquoted null or ~ at the key is text instead of an absent value. If it is nil,
	// these words are text wherever the destination is a string.
	NullIsText func(key string) bool
	// Lenient makes Decode read 8.5 into an integer as 8, and 100.000 as 100, instead of rejecting them. It is for stored
	// values, which an earlier release has accepted.
	Lenient bool

	root  *node
	keys  []string // in file order
	nodes map[string]*node
}

type kind int

const (
	scalar kind = iota
	mapping
	list
)

// node is a YAML value with its aliases and merge keys resolved.
type node struct {
	kind      kind
	line      int    // line of the key, or of the list item
	name      string // key within the parent mapping
	text      string // literal text of a scalar
	value     any    // YAML's interpretation of a scalar; nil for null
	children  []*node
	hasAnchor bool // the value, or one below it, defines an anchor
}

// Parse parses a file that contains one YAML document, not counting empty ones.
func Parse(data []byte) (*Document, error) {
	documents, err := ParseAll(data)
	if err != nil {
		return nil, err
	}
	if len(documents) > 1 {
		return nil, &Error{Line: documents[1].root.line, Err: errors.New("unexpected second YAML document; merge it into the first")}
	}
	return documents[0], nil
}

// ParseAll returns the documents of a file that are not empty, or ErrEmpty. It omits each top-level key that starts
// with "x-" and defines an anchor.
func ParseAll(data []byte) ([]*Document, error) {
	text, err := userfile.Text(data)
	if e, ok := errors.AsType[*userfile.Error](err); ok {
		return nil, &Error{Line: max(e.Line, 1), Err: fmt.Errorf("%s; %s", e.Problem, e.Hint)}
	} else if err != nil {
		return nil, err
	}
	return parseDocuments(text)
}

// ParseJSON parses JSON that a program wrote. Unlike a file, it may contain any character.
func ParseJSON(text []byte) (*Document, error) {
	documents, err := parseDocuments(text)
	if err != nil {
		return nil, err
	}
	return documents[0], nil
}

// parseDocuments parses, converts and indexes UTF-8 text.
func parseDocuments(text []byte) (documents []*Document, err error) {
	if err := checkSize(text); err != nil {
		return nil, err
	}
	roots, err := parse(text)
	if err != nil {
		return nil, err
	}
	if len(roots) == 0 {
		return nil, ErrEmpty
	}

	c := converter{anchors: map[*yaml.Node]*node{}}
	var size expansion
	for _, from := range roots {
		root, err := c.convert(from)
		if err == nil {
			err = size.check(root, 1, 0)
		}
		if err != nil {
			return nil, err
		}
		root.children = slices.DeleteFunc(slices.Clone(root.children), func(n *node) bool {
			return n.hasAnchor && strings.HasPrefix(n.name, "x-")
		})
		d := &Document{root: root, nodes: map[string]*node{}}
		d.index("", root)
		documents = append(documents, d)
	}
	return documents, nil
}

// childKey returns the key of the i-th child of the node at the given key.
func (n *node) childKey(key string, i int) string {
	switch {
	case n.kind == list:
		return fmt.Sprintf("%s[%d]", key, i)
	case key == "":
		return n.children[i].name
	}
	return key + "." + n.children[i].name
}

// index records the keys below n.
func (d *Document) index(key string, n *node) {
	for i, child := range n.children {
		k := n.childKey(key, i)
		d.keys, d.nodes[k] = append(d.keys, k), child
		d.index(k, child)
	}
}

// Keys returns all keys in file order, including those of mappings and lists.
func (d *Document) Keys() []string { return d.keys }

// Has reports whether the document gives the key a value other than null.
func (d *Document) Has(key string) bool {
	n := d.nodes[key]
	return n != nil && !d.isNull(key, n, false)
}

// Scalar returns the literal text of the value at the key, and the value that a general YAML decoder reads from it.
// The text is empty for a mapping, a list or an absent key.
func (d *Document) Scalar(key string) (text string, value any) {
	if n := d.nodes[key]; n != nil {
		return n.text, n.value
	}
	return "", nil
}

// Line returns the line of the key or, if the key is absent, of its closest parent. It returns 0 if there is none.
func (d *Document) Line(key string) int {
	for key != "" {
		if n := d.nodes[key]; n != nil {
			return n.line
		}
		key = key[:max(strings.LastIndexAny(key, ".["), 0)]
	}
	return 0
}

// Errorf returns an *Error for the key.
func (d *Document) Errorf(key, format string, args ...any) error {
	return &Error{Line: d.Line(key), Key: key, Err: fmt.Errorf(format, args...)}
}

func (d *Document) isNull(key string, n *node, wantString bool) bool {
	switch {
	case n.kind != scalar || n.value != nil:
		return false
	case n.text == "":
		return true
	case d.NullIsText != nil:
		return !d.NullIsText(key)
	}
	return !wantString
}
