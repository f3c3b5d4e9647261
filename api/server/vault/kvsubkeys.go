package vault

import (
	"bytes"
	"cmp"

	"encoding/json/jsontext"
)

// maxSubkeyDepth is the number of levels that a response shows.
const maxSubkeyDepth = 100

// readSubkeys returns the structure of a value. Field names are part of the secret, so this is a read like any other.
func (a *Adapter) readSubkeys(r *Request) error {
	depth, err := r.querySigned("depth", 1)
	if err != nil {
		return err
	}
	return a.respondValue(r, "subkeys", func(value []byte) ([]byte, error) {
		// At worst, null replaces the digit in each member `"":0,`.
		return appendSubkeys(r.parser.allocate(2 * len(value))[:0], value, min(cmp.Or(depth, maxSubkeyDepth), maxSubkeyDepth))
	})
}

// appendSubkeys appends a compact JSON object with null in place of every value but the non-empty objects above depth.
func appendSubkeys(dst, text []byte, depth int) ([]byte, error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(text)) // reads a bytes.Buffer without copying it
	for {
		start := d.InputOffset()
		token, err := d.ReadToken() // a brace or a name
		if err != nil {
			return nil, errStoredJSON
		}
		dst = append(dst, text[start:d.InputOffset()]...)
		switch rest := text[d.InputOffset():]; {
		case d.StackDepth() == 0:
			return dst, nil
		case token.Kind() != '"', d.StackDepth() < depth && bytes.HasPrefix(rest, []byte(`:{"`)):
		case d.SkipValue() != nil:
			return nil, errStoredJSON
		default:
			dst = append(dst, ":null"...)
		}
	}
}
