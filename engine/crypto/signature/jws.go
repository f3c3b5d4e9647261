package signature

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"slices"
	"unicode/utf8"

	"encoding/json/jsontext"
	"encoding/json/v2"

	"cryptoserve/engine/crypto/algs"
)

const (
	maxJWS = 64 << 10 // bytes; the largest generated JWS, for ML-DSA-87, is about 7.5 KiB
	maxKid = 1024
)

// base64url is the strict, unpadded encoding of RFC 7515 section 2.
var base64url = base64.RawURLEncoding.Strict()

// jwsAlgorithm maps a JWS "alg" value to its hash and padding.
type jwsAlgorithm struct {
	alg     string
	hash    algs.Name // empty if the algorithm has a fixed hash
	padding Padding
}

// matches reports whether a has the hash and the padding of o, where o sets them.
func (a jwsAlgorithm) matches(o Options) bool {
	return cmp.Or(o.Hash, a.hash) == a.hash && cmp.Or(o.Padding, a.padding) == a.padding
}

func (a jwsAlgorithm) options() Options {
	return Options{Hash: a.hash, Padding: a.padding, Format: FormatRaw}
}

var (
	jwsPSS = []jwsAlgorithm{
		{"PS256", algs.SHA256, PaddingPSS}, {"PS384", algs.SHA384, PaddingPSS}, {"PS512", algs.SHA512, PaddingPSS},
	}
	jwsPKCS1 = []jwsAlgorithm{
		{"RS256", algs.SHA256, PaddingPKCS1}, {"RS384", algs.SHA384, PaddingPKCS1}, {"RS512", algs.SHA512, PaddingPKCS1},
	}
	jwsRSA = slices.Concat(jwsPSS, jwsPKCS1)
)

// jwsAlgorithms maps each signature algorithm that JWS supports to its "alg" header values. Signing uses the first
// entry that matches the options. See RFC 7518 section 3.1, RFC 8037 section 3.1, RFC 9864 section 2.2 ("Ed25519")
// and RFC 9964 (ML-DSA).
var jwsAlgorithms = map[algs.Name][]jwsAlgorithm{
	algs.Ed25519:      {{alg: "EdDSA"}, {alg: "Ed25519"}},
	algs.ECDSAP256:    {{alg: "ES256", hash: algs.SHA256}},
	algs.ECDSAP384:    {{alg: "ES384", hash: algs.SHA384}},
	algs.ECDSAP521:    {{alg: "ES512", hash: algs.SHA512}},
	algs.RSAPSS2048:   jwsPSS,
	algs.RSAPSS3072:   jwsPSS,
	algs.RSAPSS4096:   jwsPSS,
	algs.RSAPKCS12048: jwsPKCS1,
	algs.RSAPKCS13072: jwsPKCS1,
	algs.RSAPKCS14096: jwsPKCS1,
	algs.RSA2048:      jwsRSA,
	algs.RSA3072:      jwsRSA,
	algs.RSA4096:      jwsRSA,
	algs.MLDSA44:      {{alg: "ML-DSA-44"}},
	algs.MLDSA65:      {{alg: "ML-DSA-65"}},
	algs.MLDSA87:      {{alg: "ML-DSA-87"}},
}

// jwsSettings resolves the options of a JWS, which can select only a hash and a padding.
func jwsSettings(op string, c scheme, o Options) (settings, error) {
	if o.Prehashed || len(o.Context) != 0 {
		return settings{}, malformed(op, "signature_format",
			"'jws' cannot be combined with a prehashed message or a context string")
	}
	return c.resolveOptions(op, o)
}

// JWSInput returns the JWS signing input (RFC 7515 section 5.1) and the signing options. Pass the input and its
// signature to AssembleJWS. The header is {"alg":A,"kid":K}; "kid" is omitted if empty. An empty hash selects the
// default.
//
// JWSInput returns fault.Malformed if JWS does not define the algorithm or hash, as with SLH-DSA, Ed25519+ML-DSA-65 and
// SHA-3. It also returns fault.Malformed if kid is invalid UTF-8 or longer than 1024 bytes.
func JWSInput(name algs.Name, asked Options, kid string, payload []byte) (input []byte, o Options, err error) {
	const op = "signature.JWSInput"
	c, err := find(op, name)
	if err != nil {
		return nil, o, err
	}
	candidates := jwsAlgorithms[name]
	if len(candidates) == 0 {
		return nil, o, malformed(op, "algorithm", "is not registered for JWS")
	}
	s, err := jwsSettings(op, c, asked)
	if err != nil {
		return nil, o, err
	}
	asked.Hash = hashName(s.hash)
	i := slices.IndexFunc(candidates, func(a jwsAlgorithm) bool { return a.matches(asked) })
	if i < 0 {
		return nil, o, malformed(op, "hash", "is not registered for JWS with this algorithm")
	}
	if len(kid) > maxKid || !utf8.ValidString(kid) {
		return nil, o, malformed(op, "kid", "must be valid UTF-8 and at most 1024 bytes")
	}
	header := append([]byte(`{"alg":"`), candidates[i].alg...)
	header = append(header, '"')
	if kid != "" {
		header = append(header, `,"kid":`...)
		if header, err = jsontext.AppendQuote(header, kid); err != nil {
			return nil, o, malformed(op, "kid", "must be valid UTF-8 and at most 1024 bytes")
		}
	}
	header = append(header, '}')
	return signingInput(base64url.AppendEncode(nil, header), payload), candidates[i].options(), nil
}

// AssembleJWS builds a detached JWS from the result of JWSInput and its signature: header || ".." || signature
// (RFC 7515 appendix F).
func AssembleJWS(input, signature []byte) string {
	header, _, _ := bytes.Cut(input, []byte{'.'})
	jws := make([]byte, 0, len(header)+2+base64url.EncodedLen(len(signature)))
	jws = append(append(jws, header...), ".."...)
	return string(base64url.AppendEncode(jws, signature))
}

// VerifyJWS verifies a detached JWS over payload. It obtains the key by calling find with the "kid" header, which may
// be empty, and returns any error from that call unchanged. Keys embedded in the header are ignored.
//
// VerifyJWS returns fault.Malformed if the JWS exceeds 64 KiB, is not strict base64url or has an attached payload. It
// also returns fault.Malformed if the header has duplicate members, a "crit" member, or a "b64" member that is not true
// (RFC 7797).
//
// It returns ErrInvalid if the callback returns a nil key, the signature is wrong, or "alg" does not match the key or
// the hash and padding that asked sets. The "none" algorithm matches no key.
func VerifyJWS(find func(kid string) (*PublicKey, error), jws string, payload []byte, asked Options) error {
	parsed, err := parseJWS(jws)
	if err != nil {
		return err
	}
	key, err := find(parsed.kid)
	if err != nil {
		return err
	}
	if key == nil {
		return ErrInvalid
	}
	if _, err := jwsSettings("signature.VerifyJWS", key.scheme, asked); err != nil {
		return err
	}
	for _, candidate := range jwsAlgorithms[key.name] {
		if candidate.alg == parsed.alg && candidate.matches(asked) {
			return key.Verify(signingInput(parsed.header, payload), parsed.signature, candidate.options())
		}
	}
	return ErrInvalid
}

// Only returns a key lookup callback for VerifyJWS that always returns key.
func Only(key *PublicKey) func(kid string) (*PublicKey, error) {
	return func(string) (*PublicKey, error) { return key, nil }
}

func signingInput(header, payload []byte) []byte {
	input := make([]byte, 0, len(header)+1+base64url.EncodedLen(len(payload)))
	input = append(append(input, header...), '.')
	return base64url.AppendEncode(input, payload)
}

// detached is a JWS without its payload.
type detached struct {
	header    []byte // original base64url encoding
	alg, kid  string
	signature []byte
}

func parseJWS(jws string) (d detached, err error) {
	const op = "signature.VerifyJWS"
	reject := func(detail string) (detached, error) { return detached{}, malformed(op, "jws", detail) }
	if len(jws) > maxJWS {
		return reject("is longer than 64 KiB")
	}
	header, rest, _ := bytes.Cut([]byte(jws), []byte{'.'})
	payload, signature, dots := bytes.Cut(rest, []byte{'.'})
	switch {
	case !dots || bytes.IndexByte(signature, '.') >= 0:
		return reject("does not have the three parts of a compact JWS")
	case len(payload) != 0:
		return reject("has an attached payload; use a detached JWS")
	}
	text, ok := decodeBase64url(header)
	if !ok {
		return reject("has a header that is not strict base64url")
	}
	if d.signature, ok = decodeBase64url(signature); !ok {
		return reject("has a signature that is not strict base64url")
	}
	d.header = header
	// The decoder rejects duplicate members, invalid UTF-8 and trailing data.
	var members map[string]jsontext.Value
	if err := json.Unmarshal(text, &members); err != nil || members == nil {
		return reject("has a header that is not a JSON object with distinct members")
	}
	if _, ok := members["crit"]; ok {
		return reject("has a 'crit' header, but no extensions are supported")
	}
	if b64, ok := members["b64"]; ok && string(b64) != "true" {
		return reject("has an unencoded payload (b64), which is not supported")
	}
	if d.alg, ok = memberString(members, "alg"); !ok || d.alg == "" {
		return reject("must have an 'alg' header that is a string")
	}
	if d.kid, ok = memberString(members, "kid"); !ok || len(d.kid) > maxKid {
		return reject("has a 'kid' header that is not a string of at most 1024 bytes")
	}
	return d, nil
}

// decodeBase64url decodes text, rejecting the line breaks that encoding/base64 would skip.
func decodeBase64url(text []byte) ([]byte, bool) {
	if bytes.ContainsAny(text, "\r\n") {
		return nil, false
	}
	b, err := base64url.AppendDecode(nil, text)
	return b, err == nil
}

// memberString returns a string member, or "" if it is absent. It returns false for any other JSON type.
func memberString(members map[string]jsontext.Value, name string) (string, bool) {
	v, ok := members[name]
	if !ok {
		return "", true
	}
	if v.Kind() != '"' {
		return "", false
	}
	s, err := jsontext.AppendUnquote(nil, v)
	return string(s), err == nil
}
