package envelope

import (
	"cryptoserve/engine/crypto/algs"
)

// DEKBytes returns the length of the key that Seal takes for a format and an algorithm, 0 when they are not written
// together.
func DEKBytes(format int, alg algs.Name) int {
	switch format {
	case 4:
		if layouts4[alg] != nil {
			return KeyBytes
		}
	case 3:
		if s := format3Scheme(alg); s != nil {
			return s.dek
		}
	}
	return 0
}
