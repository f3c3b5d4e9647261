package transitcipher

import (
	"bytes"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"

	simd "github.com/segmentio/asm/base64"
)

const prefix = "vault:v"

// maxPrefix is the length of the longest prefix, which has a 32-bit version number and a colon.
const maxPrefix = len(prefix) + 10 + 1

// Encoding is the base64 variant of a text's body.
type Encoding uint8

// Encodings.
const (
	Standard Encoding = iota // padded base64
	JWS                      // unpadded base64url, for signatures that become part of a JWS
)

func (e Encoding) base64() *base64.Encoding {
	if e == JWS {
		return base64.RawURLEncoding
	}
	return base64.StdEncoding
}

// ErrText is returned for input that does not have the form vault:vN:BASE64.
var ErrText = errors.New("transit: the text does not have the form vault:vN:BASE64")

// MaxLength returns the maximum length of the text form of a body of n bytes.
func (e Encoding) MaxLength(n int) int { return maxPrefix + e.base64().EncodedLen(n) }

// Append appends the text form of body to dst, which must not overlap body.
func (e Encoding) Append(dst []byte, version uint32, body []byte) []byte {
	dst = slices.Grow(dst, e.MaxLength(len(body)))
	dst = strconv.AppendUint(append(dst, prefix...), uint64(version), 10)
	dst = append(dst, ':')
	if e == JWS {
		return e.base64().AppendEncode(dst, body)
	}
	// Ciphertexts can be large, and encoding/base64 takes longer to encode them than AES-GCM takes to produce them.
	text := dst[:len(dst)+e.base64().EncodedLen(len(body))]
	simd.StdEncoding.Encode(text[len(dst):], body)
	return text
}

// Parse returns the key version and the body of a text. Version 0 is an old spelling of version 1. Line breaks in the
// body are ignored.
func (e Encoding) Parse(text []byte) (version uint32, body []byte, err error) {
	rest, hasPrefix := bytes.CutPrefix(text, []byte(prefix))
	digits, encoded, hasBody := bytes.Cut(rest, []byte{':'})
	if !hasPrefix || !hasBody || len(text)-len(encoded) > maxPrefix {
		return 0, nil, ErrText
	}
	number, err := strconv.ParseUint(string(digits), 10, 32)
	if err != nil {
		return 0, nil, ErrText
	}
	if body, err = e.base64().AppendDecode(nil, encoded); err != nil {
		return 0, nil, ErrText
	}
	return max(uint32(number), 1), body, nil
}
