package cipherform

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The SDK cannot import package envelope, so this file reads the few header fields that it needs. A test compares both.

const (
	fingerprintBytes = 8
	maxHeader        = 4096
	commitmentBytes  = 32
	tagBytes         = 16
	// minHeaderless is the length of a nonce and a tag, the shortest ciphertext of a named key.
	minHeaderless = 12 + tagBytes
	// hexProbe hex digits in a row identify hex. The base64 of a ciphertext starts with them with probability 2^-49.
	hexProbe = 32
	// maxEncodings limits nesting, such as the hex dump of a column that holds JSON with base64.
	maxEncodings = 3
	// paddingProbe zeros or spaces at the end identify padding. A ciphertext ends with them with probability 2^-31.
	paddingProbe = 4

	vaultPrefix  = "vault:v"
	streamEnding = `","seg":65536}`
	padding      = " \t\r\n\""
)

var (
	errNoCiphertext = errors.New("the value is not a ciphertext in binary, base64, hex, ENC:, vault:vN: or JSON form")
	errIncomplete   = errors.New("the ciphertext is truncated or damaged")
	errSeveral      = errors.New("the value contains several ciphertexts; supply only one")
	errPadded       = errors.New("the ciphertext is followed by padding; remove it")
)

// Identity is what a stored ciphertext reveals without a key. Nothing in it is authenticated.
type Identity struct {
	// Fingerprint is the last bytes of the binary ciphertext, or of a stream's key commitment.
	Fingerprint [fingerprintBytes]byte
	// Context and KeyID come from the header. Both are empty for a headerless ciphertext, and Context is also empty
	// for a hybrid ciphertext of upstream CryptoServe.
	Context, KeyID string
	Algorithm      string // from the header, if any
	// VaultVersion is the N of vault:vN:, or 0 for any other form.
	VaultVersion uint32
	Stream       bool

	unpadded string // the other results of Fingerprints, concatenated
}

// Fingerprints returns Fingerprint and, for a value that ends with a few zeros or spaces, those of the value without them.
// Such bytes can belong to the ciphertext, or be the padding of a fixed-width column.
func (id Identity) Fingerprints() iter.Seq[[fingerprintBytes]byte] {
	return func(yield func([fingerprintBytes]byte) bool) {
		if !yield(id.Fingerprint) {
			return
		}
		for other := range slices.Chunk([]byte(id.unpadded), fingerprintBytes) {
			if !yield([fingerprintBytes]byte(other)) {
				return
			}
		}
	}
}

// Fingerprint identifies a ciphertext in any stored form: binary, base64 in either alphabet, a column value, an encrypt
// response, vault:vN:BASE64, or hex with or without the prefix \x or 0x. For a stream, the header is enough.
//
// It never takes text for a binary ciphertext. It cannot detect a missing end or every appended byte, or tell a
// headerless ciphertext from other random bytes. Its errors do not quote the value.
func Fingerprint(value []byte) (Identity, error) {
	for range maxEncodings + 1 {
		if IsBinary(value) || !resemblesText(value) {
			return identify(value)
		}

		text := bytes.TrimRight(bytes.TrimLeft(value, "\ufeff"+padding), padding)
		if rest, isVault := bytes.CutPrefix(text, []byte(vaultPrefix)); isVault {
			return identifyVault(rest)
		}

		decoded, err := decodeOnce(text)
		if err != nil {
			return identifyStreamHead(decoded, err)
		}
		value = decoded
	}
	return Identity{}, errNoCiphertext
}

// resemblesText reports whether b is UTF-8, or mostly ASCII as in Latin-1 or UTF-16. The shortest ciphertext passes for
// text with a probability near 10^-7, and is then rejected.
func resemblesText(b []byte) bool {
	if utf8.Valid(b) {
		return true
	}

	unusual := 0
	for _, c := range b {
		isUsual := ' ' <= c && c <= '~' || c == 0 || c == '\t' || c == '\r' || c == '\n'
		if !isUsual {
			unusual++
		}
	}
	return unusual < len(b)/8
}

// decodeOnce removes the outermost encoding. With an error, it returns the bytes that precede the problem.
func decodeOnce(text []byte) ([]byte, error) {
	if bytes.HasPrefix(text, []byte("{")) {
		return ciphertextField(text)
	}
	if digits, isHex := cutHexPrefix(text); isHex {
		return decodeHex(digits)
	}

	text, form := CutPrefix(text)
	decoded, err := decodeBase64(text)
	if IsBinary(decoded) {
		return decoded, err
	}

	// Without a header, only the spelling tells a ciphertext from a sentence.
	if err != nil || form == Column || bytes.ContainsAny(text, " \t\"") {
		return nil, errNoCiphertext
	}
	return decoded, nil
}

// ciphertextField returns the ciphertext in a response of the native or the Vault-compatible API.
func ciphertextField(text []byte) ([]byte, error) {
	var response struct {
		Ciphertext string `json:"ciphertext"`
		Data       struct {
			Ciphertext string `json:"ciphertext"`
		} `json:"data"`
	}
	if json.Unmarshal(text, &response) != nil {
		return nil, errNoCiphertext
	}
	if countCiphertexts(text) > 1 {
		return nil, errSeveral
	}
	return []byte(response.Ciphertext + response.Data.Ciphertext), nil
}

// countCiphertexts returns how many strings of valid JSON may hold a ciphertext, at any depth and under any name.
func countCiphertexts(text []byte) (count int) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // otherwise a huge number would end the search

	previous := ""
	for {
		token, err := decoder.Token()
		if err != nil {
			return count
		}

		value, _ := token.(string)
		if mayHoldCiphertext(previous, value) {
			count++
		}
		previous = value
	}
}

// mayHoldCiphertext judges a JSON string, which follows the given member name if it has one.
func mayHoldCiphertext(member, value string) bool {
	switch {
	case value == "", member == "key_id", member == "context": // a long name can pass for base64
		return false
	case strings.EqualFold(member, "ciphertext"):
		return true
	case strings.HasPrefix(strings.TrimLeft(value, "\ufeff"+padding), "{"): // this also limits the recursion
		return true
	}

	_, err := Fingerprint([]byte(value))
	return !errors.Is(err, errNoCiphertext) && !errors.Is(err, errIncomplete)
}

// cutHexPrefix reports whether text is hex. The prefix 0x does not decide that, because base64 can start with it.
func cutHexPrefix(text []byte) (digits []byte, isHex bool) {
	if digits, found := bytes.CutPrefix(text, []byte(`\x`)); found {
		return digits, true
	}
	if digits, found := bytes.CutPrefix(text, []byte(`\\x`)); found { // COPY and pg_dump escape the backslash
		return digits, true
	}

	digits = bytes.TrimPrefix(text, []byte("0x"))
	var probe [hexProbe / 2]byte
	_, err := hex.Decode(probe[:], digits[:min(len(digits), hexProbe)])
	return digits, err == nil
}

func decodeHex(digits []byte) ([]byte, error) {
	if bytes.IndexByte(digits, '\n') >= 0 { // xxd wraps its output
		digits = bytes.Join(bytes.Fields(digits), nil)
	}

	decoded, err := hex.AppendDecode(nil, digits)
	if err != nil {
		return decoded, errIncomplete
	}
	return decoded, nil
}

func decodeBase64(text []byte) ([]byte, error) {
	if end := bytes.IndexByte(text, '='); end >= 0 && len(bytes.TrimLeft(text[end:], "="+padding)) > 0 {
		decoded, _ := decodeBase64(text[:end])
		return decoded, errSeveral
	}

	decoded, err := base64.RawStdEncoding.AppendDecode(nil, pack(make([]byte, 0, len(text)), text))
	if err != nil {
		return decoded, errIncomplete
	}
	return decoded, nil
}

// identifyVault identifies the text that follows vaultPrefix.
func identifyVault(text []byte) (Identity, error) {
	digits, encoded, _ := bytes.Cut(text, []byte(":"))
	version, err := strconv.ParseUint(string(digits), 10, 32)
	if err != nil {
		return Identity{}, errNoCiphertext
	}

	ciphertext, err := decodeBase64(encoded)
	if err != nil {
		return Identity{}, err
	}

	id, err := identify(ciphertext)
	if err != nil {
		return Identity{}, err
	}
	id.VaultVersion = max(uint32(version), 1) // version 0 is an old spelling of version 1
	return id, nil
}

// identifyStreamHead accepts text that failed to decode if it is a stream, whose head may be cut anywhere.
func identifyStreamHead(head []byte, cause error) (Identity, error) {
	id, err := identify(head)
	if err != nil || !id.Stream || errors.Is(cause, errSeveral) {
		return Identity{}, cause
	}
	return id, nil
}

// identify identifies a binary ciphertext.
func identify(ciphertext []byte) (Identity, error) {
	if !IsBinary(ciphertext) {
		if len(ciphertext) < minHeaderless {
			return Identity{}, errNoCiphertext
		}
		return Identity{}.endingWith(ciphertext)
	}

	length := int(binary.BigEndian.Uint16(ciphertext))
	if length > maxHeader || len(ciphertext) < 2+length {
		return Identity{}, errIncomplete
	}

	header, body := ciphertext[2:2+length], ciphertext[2+length:]
	id := Identity{Context: string(headerField(header, `,"ctx":"`)), KeyID: string(headerField(header, `,"kid":"`))}
	id.Algorithm = string(headerField(header, `,"alg":"`))
	if id.KeyID == "" || !bytes.HasSuffix(header, []byte("}")) {
		return Identity{}, errIncomplete
	}

	if bytes.Contains(header, []byte(`,"seg":`)) {
		commitment, err := base64.StdEncoding.AppendDecode(nil, headerField(header, `,"kc":"`))
		if err != nil || len(commitment) != commitmentBytes || !bytes.HasSuffix(header, []byte(streamEnding)) {
			return Identity{}, errIncomplete
		}
		id.Fingerprint, id.Stream = lastBytes(commitment), true
		return id, nil
	}

	if len(body) < tagBytes {
		return Identity{}, errIncomplete
	}
	if bytes.Contains(body, []byte(`{"v":4,"ctx":"`)) || bytes.Contains(body, []byte(`{"v":3,"ctx":"`)) {
		return Identity{}, errSeveral
	}
	return id.endingWith(body)
}

// endingWith adds the fingerprint of a ciphertext's last bytes, unless they are the padding of a fixed-width column.
func (id Identity) endingWith(b []byte) (Identity, error) {
	trimmed := min(len(bytes.TrimRight(b, "\x00")), len(bytes.TrimRight(b, " ")))
	if len(b)-trimmed >= paddingProbe {
		return Identity{}, errPadded
	}

	id.Fingerprint = lastBytes(b)
	for end := trimmed; end < len(b); end++ {
		id.unpadded += string(b[end-fingerprintBytes : end])
	}
	return id, nil
}

// headerField returns the string that follows opening. A header contains no escapes.
func headerField(header []byte, opening string) []byte {
	_, rest, _ := bytes.Cut(header, []byte(opening))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return value
}

func lastBytes(b []byte) [fingerprintBytes]byte {
	return [fingerprintBytes]byte(b[len(b)-fingerprintBytes:])
}
