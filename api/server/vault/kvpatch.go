package vault

import (
	"bytes"
	"strconv"

	"encoding/json/jsontext"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/fault"
)

// maxPatchDepth limits the nesting of a patch, because mergePatch parses a value once for each object around it.
const maxPatchDepth = 32

var (
	errPatchDepth = codec.InvalidField("data", "must not nest objects more than "+strconv.Itoa(maxPatchDepth)+
		" levels deep in a patch; write the whole secret instead")
	// The decoder's own error could quote the secret.
	errStoredJSON = fault.New(fault.Conflict, "vault.kv", "the stored value is not valid JSON; write the whole secret")
)

// mergePatch appends the result of applying a JSON merge patch (RFC 7396) to target, which is nil if it is absent. Both
// are compact JSON. Values are copied as text, so numbers and strings keep their exact form. The result is no longer
// than the two together.
func mergePatch(dst, target, patch []byte, depth int) ([]byte, error) {
	if patch[0] != '{' {
		return append(dst, patch...), nil
	}
	if depth == 0 {
		return nil, errPatchDepth
	}
	members, err := splitObject(target)
	if err != nil {
		return nil, err
	}
	changes, err := splitObject(patch)
	if err != nil {
		return nil, err
	}
	index := make(map[string]int, len(members))
	for i, m := range members {
		index[m.name] = i
	}
	for _, c := range changes {
		if i, ok := index[c.name]; ok {
			members[i].patch = c.value
		} else {
			members = append(members, patchedMember{label: c.label, patch: c.value})
		}
	}
	dst = append(dst, '{')
	start := len(dst)
	for _, m := range members {
		if string(m.patch) == "null" {
			continue
		}
		if len(dst) > start {
			dst = append(dst, ',')
		}
		if dst = append(dst, m.label...); m.patch == nil {
			dst = append(dst, m.value...)
		} else if dst, err = mergePatch(dst, m.value, m.patch, depth-1); err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

// patchedMember is a member of a JSON object, and the patch for its value, if any.
type patchedMember struct {
	name         string // unquoted
	label        []byte // the text of the name and the colon
	value, patch []byte
}

// splitObject returns the members of a compact JSON object, or nothing for any other value.
func splitObject(text []byte) (members []patchedMember, err error) {
	if !bytes.HasPrefix(text, []byte("{")) {
		return nil, nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(text)) // reads a bytes.Buffer without copying it
	if _, err := d.ReadToken(); err != nil {
		return nil, errStoredJSON
	}
	for d.PeekKind() != '}' {
		start := int(d.InputOffset())
		token, err := d.ReadToken()
		if err != nil {
			return nil, errStoredJSON
		}
		name := token.String()
		value, err := d.ReadValue()
		if err != nil {
			return nil, errStoredJSON
		}
		end := int(d.InputOffset())
		split := end - len(value)
		members = append(members, patchedMember{
			name: name, label: bytes.TrimPrefix(text[start:split], []byte(",")), value: text[split:end],
		})
	}
	return members, nil
}
