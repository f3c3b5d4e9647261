package codec

import (
	"fmt"
	"slices"
	"sync"

	"encoding/json/jsontext"
	"encoding/json/v2"
	"go.yaml.in/yaml/v4"
)

// LazyJSON returns a function that converts a YAML document to JSON on its first call, and then always returns the same
// result. Members keep their order, because code generators derive the order of fields from it.
func LazyJSON(document []byte) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		var tree yaml.Node
		if err := yaml.Load(document, &tree); err != nil {
			return nil, fmt.Errorf("convert YAML to JSON: %w", err)
		}
		return json.Marshal(tree.Content[0], json.WithMarshalers(json.MarshalToFunc(marshalNode)))
	})
}

func marshalNode(e *jsontext.Encoder, n *yaml.Node) error {
	switch {
	case n.Kind == yaml.MappingNode:
		return marshalMapping(e, n)
	case n.Kind == yaml.SequenceNode:
		return json.MarshalEncode(e, n.Content)
	case n.ShortTag() == "!!timestamp": // JSON has no such type
		return e.WriteToken(jsontext.String(n.Value))
	}

	var value any
	if err := n.Decode(&value); err != nil {
		return err
	}
	return json.MarshalEncode(e, value)
}

func marshalMapping(e *jsontext.Encoder, mapping *yaml.Node) error {
	if err := e.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for pair := range slices.Chunk(mapping.Content, 2) {
		if err := e.WriteToken(jsontext.String(pair[0].Value)); err != nil {
			return err
		}
		if err := marshalNode(e, pair[1]); err != nil {
			return err
		}
	}
	return e.WriteToken(jsontext.EndObject)
}
