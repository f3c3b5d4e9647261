package yamlfile

import (
	"bytes"

	former "github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
	"go.yaml.in/yaml/v4"

	"cryptoserve/engine/sys/userfile"
)

// maxFormerCost limits a file's tokens times its bytes, which bounds the former parser's memory.
const maxFormerCost = 1 << 28

// ParseFormer parses a file with the parser of earlier releases, or returns nil. That parser accepts some invalid YAML
// and ignores everything after an empty document. Use it only so that an upgrade does not stop a node, and report why
// the file would otherwise be rejected.
func ParseFormer(data []byte) *Document {
	text, err := userfile.Config(data)
	if err != nil {
		return nil
	}
	tokens := lexer.Tokenize(string(text))
	if len(text) == 0 || len(tokens) > maxFormerCost/len(text) {
		return nil
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil
	}
	var roots []*yaml.Node
	for _, d := range file.Docs {
		if d.Body != nil && d.Body.Type() != ast.CommentType && d.Body.Type() != ast.DirectiveType {
			roots = append(roots, formerAnchors{}.translate(d.Body))
		}
	}
	documents, err := newSource(text).documents(roots)
	if err != nil || len(documents) != 1 {
		return nil
	}
	documents[0].AllowAmbiguous = true
	return documents[0]
}

// DecodeFormer is like ParseFormer for a file that earlier releases also decoded with that parser's library, which
// converts scalars loosely and ignores all documents but the first. It reports whether they accepted the file.
func DecodeFormer(text []byte, into any) bool {
	return len(text) > 0 && len(lexer.Tokenize(string(text))) <= maxFormerCost/len(text) &&
		former.NewDecoder(bytes.NewReader(text), former.Strict()).Decode(into) == nil
}

type formerAnchors map[string]*yaml.Node

// translate returns the current parser's form of a tree from the former one.
func (a formerAnchors) translate(from ast.Node) *yaml.Node {
	out := &yaml.Node{Kind: yaml.ScalarNode}
	if from == nil || from.GetToken().Type == token.ImplicitNullType {
		return out
	}
	out.Line = from.GetToken().Position.Line
	switch n := from.(type) {
	case *ast.AnchorNode:
		out = a.translate(n.Value)
		name := n.Name.GetToken().Value
		if a[name] = out; !isAbsent(out) {
			out.Anchor = name
		}
	case *ast.AliasNode:
		out.Kind, out.Alias = yaml.AliasNode, a[n.Value.GetToken().Value]
	case *ast.TagNode:
		out = a.translate(n.Value)
		out.Tag, out.Style = n.Start.Value, out.Style|yaml.TaggedStyle
	case *ast.MappingKeyNode:
		return a.translate(n.Value)
	case ast.MapNode:
		out.Kind = yaml.MappingNode
		for pair := n.MapRange(); pair.Next(); {
			out.Content = append(out.Content, a.translate(pair.Key()), a.translate(pair.Value()))
		}
	case *ast.SequenceNode:
		out.Kind = yaml.SequenceNode
		for _, item := range n.Values {
			out.Content = append(out.Content, a.translate(item))
		}
	case *ast.MergeKeyNode:
		out.Tag, out.Value = "!!merge", "<<"
	case *ast.LiteralNode:
		return a.translate(n.Value)
	case *ast.StringNode:
		out.Value, out.Style = n.Value, yaml.SingleQuotedStyle
	default:
		out.Value = n.GetToken().Value
	}
	return out
}
