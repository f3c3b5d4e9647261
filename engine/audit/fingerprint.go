package audit

import (
	"bytes"
	"encoding/hex"
	"errors"
)

// A log line stores fingerprints as the cause of a record or batch item that has no other cause:
//
//	fp:FINGERPRINT    the caller received the plaintext of this ciphertext
//	fp:OLD:NEW        a rewrap turned one ciphertext into the other
//
// A member of their own would make the line invalid for every verifier that follows the published grammar.

const (
	fingerprintPrefix = "fp:"
	fingerprintHex    = 2 * len(Fingerprint{})
)

// Fingerprint identifies a ciphertext; see envelope.Fingerprint. Its text form is 16 lowercase hex digits.
type Fingerprint [8]byte

func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

var errFingerprint = errors.New("a fingerprint must have 16 hex digits")

// ParseFingerprint parses the text form of a fingerprint.
func ParseFingerprint(text []byte) (Fingerprint, error) {
	var f Fingerprint
	if len(text) != fingerprintHex {
		return f, errFingerprint
	}
	if _, err := hex.Decode(f[:], text); err != nil {
		return Fingerprint{}, errFingerprint
	}
	return f, nil
}

// Fingerprints names the ciphertexts of one operation. The zero value names none.
type Fingerprints struct {
	list  [2]Fingerprint
	count uint8
}

// Released returns the fingerprints of an operation that releases the plaintext of a ciphertext.
func Released(f Fingerprint) Fingerprints { return Fingerprints{[2]Fingerprint{f}, 1} }

// Rewrapped returns the fingerprints of a rewrap.
func Rewrapped(old, rewrapped Fingerprint) Fingerprints {
	return Fingerprints{[2]Fingerprint{old, rewrapped}, 2}
}

// List returns one fingerprint for a release of plaintext, and the old and the new one for a rewrap.
func (f *Fingerprints) List() []Fingerprint { return f.list[:f.count] }

// Strings is like List, but returns the text forms.
func (f *Fingerprints) Strings() (texts []string) {
	for _, one := range f.List() {
		texts = append(texts, one.String())
	}
	return texts
}

// appendCause appends the cause that stores f, without quotes.
func (f *Fingerprints) appendCause(b []byte) []byte {
	separator := fingerprintPrefix
	for i := range f.List() {
		b = append(b, separator...)
		b = hex.AppendEncode(b, f.list[i][:])
		separator = ":"
	}
	return b
}

// FingerprintsOf returns the fingerprints that a cause stores, if any.
func FingerprintsOf(cause []byte) Fingerprints {
	text, ok := bytes.CutPrefix(cause, []byte(fingerprintPrefix))
	if !ok {
		return Fingerprints{}
	}

	firstText, secondText, isRewrap := bytes.Cut(text, []byte(":"))
	first, err := ParseFingerprint(firstText)
	if err != nil {
		return Fingerprints{}
	}
	if !isRewrap {
		return Released(first)
	}

	second, err := ParseFingerprint(secondText)
	if err != nil {
		return Fingerprints{}
	}
	return Rewrapped(first, second)
}

// appendFingerprints appends the cause that stores f as a JSON string.
func appendFingerprints(b []byte, f *Fingerprints) []byte {
	return append(f.appendCause(append(b, '"')), '"')
}
