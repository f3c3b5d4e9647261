package auditing

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"cryptoserve/engine/sensitive"
)

// heldGenerations is an HSM that holds the listed master keys. The first in the list is active.
type heldGenerations []uint32

func (h heldGenerations) Generation(string) uint32 { return h[0] }

func (h heldGenerations) Held() []uint32 { return h }

func (h heldGenerations) ExpandWith(_ context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	if !slices.Contains(h, generation) {
		return sensitive.Bytes{}, fmt.Errorf("generation %d is missing", generation)
	}
	master := sha256.Sum256(fmt.Append(nil, generation))
	key, err := hkdf.Expand(sha256.New, master[:], string(info), n)
	return sensitive.New(key), err
}

func TestNotaryKeysSurviveRetirement(t *testing.T) {
	for name, c := range map[string]struct{ created, retired heldGenerations }{
		"a later generation is replaced": {heldGenerations{2, 1}, heldGenerations{3, 1}},
		"the first generation is kept":   {heldGenerations{1}, heldGenerations{4, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &keyFile{path: filepath.Join(t.TempDir(), notaryKeysFile), hsm: c.created}
			memory, cosigner, err := f.load(t.Context())
			if err != nil {
				t.Fatal(err)
			}

			f.hsm = heldGenerations{3, 2, 1}
			if err := f.reseal(t.Context()); err != nil {
				t.Fatal(err)
			}

			f.hsm = c.retired
			memoryAfter, cosignerAfter, err := f.load(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if !memory.Equal(memoryAfter) || !cosigner.Equal(cosignerAfter) {
				t.Error("the keys changed")
			}
		})
	}
}
