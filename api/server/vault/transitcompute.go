package vault

import (
	"cmp"
	"encoding/hex"
	"strings"

	"cryptoserve/engine/crypto/algs"
)

// defaultRandomBytes is the length of a random value if the request gives none.
const defaultRandomBytes = 32

// hexFormat reads the field "format" and reports whether it selects hex instead of base64.
func hexFormat(f *Fields, fallback string) bool {
	format := cmp.Or(f.Text("format"), fallback)
	if format != "hex" && format != "base64" {
		f.Fail("format", "must be hex or base64")
	}
	return format == "hex"
}

func (r *Request) respondBytes(name string, value []byte, asHex bool, warnings []string) {
	r.beginData(2 * len(value))
	if asHex {
		r.Out = append(hex.AppendEncode(append(r.beginMember(name, 2*len(value)), '"'), value), '"')
	} else {
		r.writeBase64(name, value)
	}
	r.endData(warnings)
}

// random serves random[/SOURCE][/BYTES]. The HSM serves every source.
func (a *Adapter) random(r *Request) error {
	n, asHex := defaultRandomBytes, hexFormat(&r.Body, "base64")
	if r.Body.Has("bytes") {
		n = r.Body.Int("bytes")
	}
	for segment := range strings.SplitSeq(r.Path, "/") {
		switch count, ok := parseInt(segment); {
		case ok:
			n = count
		case segment != "" && segment != "platform" && segment != "seal" && segment != "all":
			r.Body.Fail("bytes", "must be "+wantInt)
		}
	}
	if err := r.Body.Err(); err != nil {
		return err
	}
	value, err := a.Engine.Encryption.Random(r.Context(), r.Call, n)
	if err != nil {
		return err
	}
	defer clear(value)
	r.respondBytes("random_bytes", value, asHex, nil)
	return nil
}

func (a *Adapter) hash(r *Request) error {
	name, input := r.hashName("algorithm", "hash_algorithm"), r.Body.requiredBytes("input")
	asHex := hexFormat(&r.Body, "hex")
	if name == algs.SHA1 || name == algs.NoHash {
		r.Body.Fail("algorithm", "must be a SHA-2 or SHA-3 function")
	}
	if err := r.Body.Err(); err != nil {
		return err
	}
	res, err := a.Engine.KeyOps.Hash(r.Context(), r.Call, string(name), input, 0)
	if err != nil {
		return err
	}
	r.respondBytes("sum", res.Value, asHex, res.Warnings)
	return nil
}
