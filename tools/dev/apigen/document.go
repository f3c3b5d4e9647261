package main

import (
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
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
	var document yaml.Node
	if err := yaml.Load(text, &document); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return newNode(document.Content[0], nil), nil
}

func newNode(from *yaml.Node, root *node) *node {
	n := &node{root: root}
	if root == nil {
		n.root = n
	}
	switch from.Kind {
	case yaml.MappingNode:
		n.members = map[string]*node{}
		for pair := range slices.Chunk(from.Content, 2) {
			key := pair[0].Value
			n.keys = append(n.keys, key)
			n.members[key] = newNode(pair[1], n.root)
		}
	case yaml.SequenceNode:
		for _, item := range from.Content {
			n.items = append(n.items, newNode(item, n.root))
		}
	default:
		n.text = from.Value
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
