package certfile

import (
	"encoding/base64"
	"maps"
	"slices"
	"testing"
)

// An X25519 public key can start with any bytes, and would be rejected as a container.
func TestRawKeyThatStartsLikeAContainer(t *testing.T) {
	for _, start := range append(slices.Collect(maps.Keys(magicNumbers)), "\x30\x1e\x02\x01\x03") {
		key := make([]byte, 32)
		copy(key, start)

		for _, data := range [][]byte{key, base64.StdEncoding.AppendEncode(nil, key)} {
			if f := Detect(data); f != nil {
				t.Errorf("%q is detected as %s, want a raw key", data, f.Name)
			}
		}
	}
}
