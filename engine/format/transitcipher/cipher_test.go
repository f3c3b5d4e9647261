package transitcipher

import (
	"bytes"
	"slices"
	"testing"
)

func TestDestroyZeroizesOnlyTheCiphersKeys(t *testing.T) {
	for _, g := range golden {
		want := bytes.Repeat([]byte{7}, 32)
		key := slices.Clone(want)
		c, err := g.params.NewCipher(key, []byte("c"))
		if err != nil {
			t.Fatal(err)
		}

		held := [][]byte{c.key, c.nonceKey}
		c.Destroy()

		if left := bytes.Trim(slices.Concat(held...), "\x00"); len(left) > 0 || !bytes.Equal(key, want) {
			t.Errorf("%+v: want the cipher's keys zeroized, and the caller's key unchanged", g.params)
		}
	}
}
