package yamlfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

var (
	errUndefinedAlias = errors.New("undefined alias; quote a value that starts with *")
	supportedTags     = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!timestamp", "!!map", "!!seq", "!!merge"}
)

// converter converts the parser's trees for one file.
type converter struct {
	anchors map[*yaml.Node]*node // complete values only, so that none can contain itself
	merged  int                  // mappings and entries that merge keys have visited
}

// convert returns a node that the caller may modify, although its children may be shared.
func (c *converter) convert(from *yaml.Node) (out *node, err error) {
	if from.Tag == "!" || from.Style&yaml.TaggedStyle != 0 && !slices.Contains(supportedTags, from.Tag) {
		return nil, &Error{Line: from.Line, Err: errors.New("unsupported tag; quote a value that starts with an exclamation mark")}
	}
	anchorsBefore := len(c.anchors)
	switch from.Kind {
	case yaml.AliasNode:
		if c.anchors[from.Alias] == nil {
			return nil, &Error{Line: from.Line, Err: errUndefinedAlias}
		}
		out = new(*c.anchors[from.Alias])
	case yaml.MappingNode:
		out, err = c.mapping(from)
	case yaml.SequenceNode:
		out, err = c.list(from)
	default:
		out, err = convertScalar(from)
	}
	if err != nil {
		return nil, err
	}
	if from.Anchor != "" {
		c.anchors[from] = new(*out)
	}
	out.line, out.hasAnchor = from.Line, len(c.anchors) > anchorsBefore
	return out, nil
}

func convertScalar(from *yaml.Node) (*node, error) {
	text := from.Value
	if first, rest, _ := strings.Cut(text, "\n"); rest == "" && from.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		text = first // a block that yields one line is a way to write a long value, not a line break
	}
	switch {
	case from.Style&^yaml.TaggedStyle != 0, from.Style == yaml.TaggedStyle && from.Tag == "!!str":
		return &node{text: text, value: text}, nil
	case misplacedSpace.MatchString(text):
		return nil, &Error{Line: from.Line, Err: falseSpaceError(text)}
	case isAbsent(from) && from.Anchor != "":
		return nil, &Error{Line: from.Line, Err: errors.New("the anchor has no value; quote a value that starts with &")}
	}
	return &node{text: text, value: plainValue(text)}, nil
}

// plainValue interprets an unquoted scalar as a general YAML decoder does. Decode reads numbers from their text instead.
func plainValue(text string) any {
	var value any
	if err := (&yaml.Node{Kind: yaml.ScalarNode, Value: text}).Decode(&value); err != nil {
		return text
	}

	switch value := value.(type) {
	case nil, bool, int64, uint64:
		return value
	case int:
		if value < 0 {
			return int64(value)
		}
		return uint64(value)
	case float64:
		if strings.Contains(text, ".") { // not an integer that is too long for 64 bits
			return value
		}
	}
	return text
}

func (c *converter) list(from *yaml.Node) (*node, error) {
	out := &node{kind: list}
	for _, item := range from.Content {
		child, err := c.convert(item)
		if err != nil {
			return nil, err
		}
		out.children = append(out.children, child)
	}
	return out, nil
}

// mapping converts a mapping. Its own keys take precedence over those from a merge key (<<).
func (c *converter) mapping(from *yaml.Node) (*node, error) {
	out, lines := &node{kind: mapping}, map[string]int{}
	var merged []*node
	for pair := range slices.Chunk(from.Content, 2) {
		value, err := c.entry(pair[0], pair[1], from.Style&yaml.FlowStyle != 0)
		switch {
		case err != nil:
			return nil, err
		case lines[value.name] != 0:
			return nil, &Error{Line: value.line, Err: fmt.Errorf("key %q is already defined on line %d; remove one", value.name, lines[value.name])}
		case pair[0].Tag != "!!merge":
			out.children = append(out.children, value)
		case value.kind == list:
			merged = append(merged, value.children...)
		default:
			merged = append(merged, value)
		}
		lines[value.name] = value.line
	}
	for _, other := range merged {
		if other.kind != mapping {
			return nil, &Error{Line: other.line, Key: "<<", Err: errors.New("must refer to a mapping")}
		}
		if c.merged += 1 + len(other.children); c.merged > MaxValues {
			return nil, &Error{Line: other.line, Err: errManyValues}
		}
		for _, child := range other.children {
			if lines[child.name] == 0 {
				lines[child.name], out.children = child.line, append(out.children, child)
			}
		}
	}
	return out, nil
}

// compactEntry matches the content of {key:value}. YAML makes it a key without a value, but earlier releases split it.
var compactEntry = regexp.MustCompile(`^(\w+):([\w./-]+)$`)

// entry converts one entry of a mapping.
func (c *converter) entry(fromKey, fromValue *yaml.Node, inBraces bool) (*node, error) {
	key, err := c.convert(fromKey)
	if err != nil {
		return nil, err
	}
	if key.kind != scalar {
		return nil, &Error{Line: key.line, Err: errors.New("a key must be a single value; quote text that starts with a bracket or a brace")}
	}
	if fromKey.Style == 0 && falseSpace.MatchString(fromKey.Value) {
		return nil, &Error{Line: key.line, Err: falseSpaceError(key.text)}
	}
	if inBraces && fromKey.Style == 0 && isAbsent(fromValue) {
		if m := compactEntry.FindStringSubmatch(key.text); m != nil {
			return &node{line: key.line, name: m[1], text: m[2], value: plainValue(m[2])}, nil
		}
	}
	value, err := c.convert(fromValue)
	if err != nil {
		return nil, err
	}
	value.name, value.line = key.text, key.line
	return value, nil
}
