package namedkeys_test

import (
	"bytes"
	"slices"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyimport"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/sys/certfile"
)

func TestContainerAsRawKeyDrawsAWarning(t *testing.T) {
	w := testbed.New(t)
	container, _ := testbed.NewP256(t)
	spec := namedkeys.KeySpec{Name: "raw", Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: keys.Host}

	for want, key := range map[bool][]byte{true: container, false: bytes.Repeat([]byte{0xa5}, 64)} {
		pair, err := w.Engine.Imports.CreateImport(t.Context(), w.Owner(), keys.Host)
		w.Check(err)

		in := keyimport.ImportRequest{Import: pair.ID, Wrapped: testbed.WrapFor(t, pair, key)}
		imported, err := w.Engine.Imports.ImportKey(t.Context(), w.Owner(), spec, in)
		w.Check(err)

		derived, err := w.Engine.KeyOps.DeriveKey(t.Context(), w.Call(), "HKDF-SHA256", &kdf.Params{Secret: key, OutputBytes: 32})
		w.Check(err)

		for operation, warnings := range map[string][]string{"import": imported.Warnings, "KDF": derived.Warnings} {
			if slices.ContainsFunc(warnings, certfile.IsRawKeyWarning) != want {
				t.Errorf("%s: got %q, want a container warning: %t", operation, warnings, want)
			}
		}
	}
}
