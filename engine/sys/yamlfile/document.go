// Package yamlfile reads and writes YAML files that operators edit, such as the node configuration and the setup file.
//
// It accepts the encodings and line endings that package userfile accepts. Unlike a general YAML decoder, it keeps the
// literal text of a string value (0012 is not the number 10), reports all problems together, and gives the line and the
// key of each. A key is a dotted path with list indexes, such as audit.sinks[0].name.
package yamlfile

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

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
	// DropFractions makes Decode read a number such as 8.5 into an integer as 8, instead of rejecting it.
	DropFractions bool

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
	kind     kind
	line     int    // line of the key, or of the list item
	name     string // key within the parent mapping
	text     string // literal text of a scalar
	value    any    // YAML's interpretation of a scalar; nil for null
	children []*node
}

// Parse parses a file that contains one YAML document.
func Parse(data []byte) (*Document, error) {
	text, err := userfile.Config(data)
	if e, ok := errors.AsType[*userfile.Error](err); ok {
		return nil, &Error{Line: e.Line, Err: fmt.Errorf("%s; %s", e.Problem, e.Hint)}
	} else if err != nil {
		return nil, err
	}
	tokens := lexer.Tokenize(string(text))
	if err := checkNesting(tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil, syntaxError(err, string(text))
	}
	d := &Document{nodes: map[string]*node{}}
	for _, doc := range file.Docs {
		if doc.Body == nil || doc.Body.Type() == ast.CommentType || doc.Body.Type() == ast.DirectiveType {
			continue
		}
		if d.root != nil {
			return nil, &Error{Line: lineOf(doc.Body), Err: errors.New("unexpected second YAML document")}
		}
		if d.root, err = (&converter{anchors: map[string]*node{}}).convert(doc.Body); err != nil {
			return nil, err
		}
	}
	if d.root == nil {
		return nil, ErrEmpty
	}
	if err := new(expansion).check(d.root, 1, 0); err != nil {
		return nil, err
	}
	d.index("", d.root)
	return d, nil
}

// syntaxError converts a parser error. It does not quote the source, which could be a secret file given by mistake.
func syntaxError(err error, text string) error {
	var e yaml.Error
	if !errors.As(err, &e) || e.GetToken() == nil {
		return &Error{Err: fmt.Errorf("invalid YAML: %s", yaml.FormatError(err, false, false))}
	}
	line, hint := e.GetToken().Position.Line, ""
	if lines := strings.Split(text, "\n"); line > 0 && line <= len(lines) && strings.Contains(lines[line-1], "\t") {
		hint = "; indent with spaces, not tabs"
	}
	return &Error{Line: line, Err: fmt.Errorf("invalid YAML: %s%s", e.GetMessage(), hint)}
}

func lineOf(n ast.Node) int { return n.GetToken().Position.Line }

// converter converts one document.
type converter struct {
	anchors map[string]*node // the anchored values so far, by name
	merged  int              // mappings and entries that merge keys have visited
}

// convert returns a node that the caller may modify, although its children may be shared.
func (c *converter) convert(from ast.Node) (*node, error) {
	switch n := from.(type) {
	case nil:
		return &node{}, nil
	case *ast.AnchorNode:
		out, err := c.convert(n.Value)
		if err == nil {
			c.anchors[n.Name.GetToken().Value] = new(*out)
		}
		return out, err
	case *ast.AliasNode:
		if target := c.anchors[n.Value.GetToken().Value]; target != nil {
			return new(*target), nil
		}
		return nil, &Error{Line: lineOf(n), Err: errors.New("undefined alias; quote a value that starts with *")}
	case *ast.TagNode:
		out, err := c.convert(n.Value)
		switch tag := n.Start.Value; {
		case !strings.HasPrefix(tag, "!!") || tag == "!!binary":
			return nil, &Error{Line: lineOf(n), Err: errors.New("unsupported tag; quote a value that starts with an exclamation mark")}
		case err == nil && tag == "!!str":
			out.value = out.text
		}
		return out, err
	case *ast.MappingKeyNode:
		return c.convert(n.Value)
	case *ast.MappingNode:
		return c.mapping(lineOf(n), n.Values)
	case *ast.MappingValueNode:
		return c.mapping(lineOf(n), []*ast.MappingValueNode{n})
	case *ast.SequenceNode:
		out := &node{kind: list, line: lineOf(n)}
		for _, item := range n.Values {
			child, err := c.convert(item)
			if err != nil {
				return nil, err
			}
			child.line = lineOf(item)
			out.children = append(out.children, child)
		}
		return out, nil
	case *ast.LiteralNode:
		return &node{line: lineOf(n), text: n.Value.Value, value: n.Value.Value}, nil
	case *ast.StringNode:
		return &node{line: lineOf(n), text: n.Value, value: n.Value}, nil
	case ast.ScalarNode:
		out := &node{line: lineOf(n), text: n.GetToken().Value, value: n.GetValue()}
		if n.GetToken().Type == token.ImplicitNullType {
			out.text = ""
		}
		return out, nil
	default:
		return nil, &Error{Line: lineOf(n), Err: fmt.Errorf("unsupported YAML construct: %s", n.Type())}
	}
}

// mapping converts a mapping. Its own keys take precedence over those from a merge key (<<).
func (c *converter) mapping(line int, pairs []*ast.MappingValueNode) (*node, error) {
	out, seen := &node{kind: mapping, line: line}, map[string]bool{}
	var merged []*node
	for _, pair := range pairs {
		value, err := c.convert(pair.Value)
		if err != nil {
			return nil, err
		}
		if pair.Key.IsMergeKey() && value.kind == list {
			merged = append(merged, value.children...)
			continue
		} else if pair.Key.IsMergeKey() {
			merged = append(merged, value)
			continue
		}
		key, err := c.convert(pair.Key)
		if err != nil {
			return nil, err
		}
		value.name, value.line = key.text, lineOf(pair.Key)
		if seen[key.text] {
			return nil, &Error{Line: value.line, Key: key.text, Err: errors.New("duplicate key")}
		}
		seen[key.text], out.children = true, append(out.children, value)
	}
	for _, source := range merged {
		if source.kind != mapping {
			return nil, &Error{Line: line, Key: "<<", Err: errors.New("must refer to a mapping")}
		}
		if c.merged += 1 + len(source.children); c.merged > maxValues {
			return nil, errManyValues
		}
		for _, child := range source.children {
			if !seen[child.name] {
				seen[child.name], out.children = true, append(out.children, child)
			}
		}
	}
	return out, nil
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
