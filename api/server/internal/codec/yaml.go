package codec

import (
	"fmt"
	"sync"

	"encoding/json/jsontext"
	"encoding/json/v2"
	"github.com/goccy/go-yaml"
)

// LazyJSON returns a function that converts a YAML document to JSON on its first call, and then always returns the same
// result. Members keep their order, because code generators derive the order of fields from it.
func LazyJSON(document []byte) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		var tree any
		if err := yaml.UnmarshalWithOptions(document, &tree, yaml.UseOrderedMap()); err != nil {
			return nil, fmt.Errorf("convert YAML to JSON: %w", err)
		}
		return json.Marshal(tree, json.WithMarshalers(json.MarshalToFunc(marshalMapping)))
	})
}

func marshalMapping(e *jsontext.Encoder, mapping yaml.MapSlice) error {
	if err := e.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for _, member := range mapping {
		if err := e.WriteToken(jsontext.String(fmt.Sprint(member.Key))); err != nil {
			return err
		}
		if err := json.MarshalEncode(e, member.Value); err != nil {
			return err
		}
	}
	return e.WriteToken(jsontext.EndObject)
}
