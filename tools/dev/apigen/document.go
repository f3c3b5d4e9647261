package main

import (
	"fmt"
	"iter"
	"os"
	"strings"

	"github.com/goccy/go-yaml"
)

// node is a YAML value in an OpenAPI document. Mappings keep their key order, which determines the order of the
// generated struct fields. The methods treat a nil node as empty.
type node struct {
	root    *node
	text    string // value of a scalar
	items   []*node
	keys    []string
	members map[string]*node
}

func loadDocument(path string) (*node, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var value any
	if err := yaml.UnmarshalWithOptions(text, &value, yaml.UseOrderedMap()); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return newNode(value, nil), nil
}

func newNode(value any, root *node) *node {
	n := &node{root: root}
	if root == nil {
		n.root = n
	}
	switch value := value.(type) {
	case yaml.MapSlice:
		n.members = map[string]*node{}
		for _, member := range value {
			key := fmt.Sprint(member.Key)
			if n.members[key] == nil { // a YAML merge key (<<) may have added it already
				n.keys = append(n.keys, key)
			}
			n.members[key] = newNode(member.Value, n.root)
		}
	case []any:
		for _, item := range value {
			n.items = append(n.items, newNode(item, n.root))
		}
	default:
		n.text = fmt.Sprint(value)
	}
	return n
}

// get returns the node at a path of mapping keys, or nil.
func (n *node) get(path ...string) *node {
	for _, key := range path {
		if n == nil {
			break
		}
		n = n.members[key]
	}
	return n
}

// str returns the scalar under key, or "".
func (n *node) str(key string) string {
	if member := n.get(key); member != nil {
		return member.text
	}
	return ""
}

// list returns the sequence under key.
func (n *node) list(key string) []*node {
	if member := n.get(key); member != nil {
		return member.items
	}
	return nil
}

// strs returns the sequence of scalars under key.
func (n *node) strs(key string) (texts []string) {
	for _, item := range n.list(key) {
		texts = append(texts, item.text)
	}
	return texts
}

// all iterates over a mapping in document order.
func (n *node) all() iter.Seq2[string, *node] {
	return func(yield func(string, *node) bool) {
		if n == nil {
			return
		}
		for _, key := range n.keys {
			if !yield(key, n.members[key]) {
				return
			}
		}
	}
}

// resolve follows $ref references within the document. It returns the node that they lead to, or nil if that node does
// not exist. The name result is the last path element of the last reference, such as a schema name.
func (n *node) resolve() (target *node, name string) {
	for n.str("$ref") != "" {
		path := strings.Split(n.str("$ref"), "/")
		n, name = n.root.get(path[1:]...), path[len(path)-1]
	}
	return n, name
}
