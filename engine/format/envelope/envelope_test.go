package envelope

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
)

var testDEK = bytes.Repeat([]byte{7}, KeyBytes)

func params(format int) Params {
	return Params{Format: format, Context: "user-pii", KeyID: "key_user-pii_0011223344556677", Algorithm: algs.AES256GCM}
}

func seal(t *testing.T, format int, plaintext, aad []byte) []byte {
	t.Helper()
	frame, err := Seal([]byte("before"), params(format), testDEK, plaintext, aad)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.TrimPrefix(frame, []byte("before"))
}

func open(frame, aad []byte) ([]byte, error) {
	f, err := Parse(frame)
	if err != nil {
		return nil, err
	}
	return f.Open(nil, testDEK, aad)
}

func TestRoundTrip(t *testing.T) {
	for _, format := range []int{3, 4} {
		for _, size := range []int{0, 1, 15, 16, 17, 32, 1000, 1 << 20} {
			for _, aad := range [][]byte{nil, []byte("a"), bytes.Repeat([]byte{1}, 5000)} {
				t.Run(fmt.Sprintf("v%d-%d-%d", format, size, len(aad)), func(t *testing.T) {
					want := bytes.Repeat([]byte{0xab}, size)
					frame := seal(t, format, want, aad)
					f, err := Parse(frame)
					if err != nil {
						t.Fatal(err)
					}
					if f.Format != format || f.Context != "user-pii" || f.KeyID != params(4).KeyID || f.Algorithm != algs.AES256GCM {
						t.Fatalf("parsed %+v", f)
					}
					got, err := f.Open([]byte("x"), testDEK, aad)
					if err != nil || !bytes.Equal(got, append([]byte("x"), want...)) {
						t.Fatalf("opened %d bytes, %v", len(got), err)
					}
				})
			}
		}
	}
}

func TestEachMessageHasItsOwnSaltAndNonce(t *testing.T) {
	for _, format := range []int{3, 4} {
		seen := map[string]bool{}
		for range 100 {
			f, err := Parse(seal(t, format, nil, nil))
			if err != nil {
				t.Fatal(err)
			}
			key := string(f.Salt[:]) + string(f.nonce())
			if seen[key] {
				t.Fatalf("format %d repeated a salt or a nonce", format)
			}
			seen[key] = true
		}
	}
}

// TestEveryHeaderFieldEdited changes each field of the header in turn, keeping its form, and wants the frame refused.
func TestEveryHeaderFieldEdited(t *testing.T) {
	aad := []byte("aad")
	edits := map[int][][2]string{
		4: {{`"v":4`, `"v":3`}, {`"ctx":"user-pii"`, `"ctx":"general"`}, {"0011223344556677", "0011223344556678"}, {"AES-256-GCM", "AES-128-GCM"}},
		3: {{`"v":3`, `"v":4`}, {`"v":3`, `"v":2`}, {"AES-256-GCM", "AES-128-GCM"}, {`"mode":"gcm"`, `"mode":"ctr"`}, {`"aad":true`, `"aad":false`}, {`,"aad":true`, ``}},
	}
	for format, list := range edits {
		frame := seal(t, format, []byte("hello"), aad)
		if _, err := open(frame, aad); err != nil {
			t.Fatal(err)
		}
		n := binary.BigEndian.Uint16(frame)
		header, body := string(frame[2:2+n]), frame[2+n:]
		for _, e := range list {
			edited := strings.Replace(header, e[0], e[1], 1)
			if edited == header {
				t.Fatalf("format %d: %q is not in %s", format, e[0], header)
			}
			if _, err := open(withHeader(edited, body), aad); err == nil {
				t.Errorf("format %d: opened after %q became %q", format, e[0], e[1])
			}
		}
		for i := range header {
			for _, bit := range []byte{1, 4, 0x20} {
				b := []byte(header)
				b[i] ^= bit
				got, err := open(withHeader(string(b), body), aad)
				// Format 3 does not authenticate ctx and kid: what they claim is compared with records, in engine.
				if err == nil && (format == 4 || !bytes.Equal(got, []byte("hello")) || !inClaim(header, i)) {
					t.Errorf("format %d: opened with bit %#x of header byte %d flipped (%q)", format, bit, i, b)
				}
			}
		}
	}
}

func inClaim(header string, i int) bool {
	end := strings.Index(header, `","alg"`)
	start := strings.Index(header, `"ctx":"`) + len(`"ctx":"`)
	return i >= start && i < end
}

func withHeader(header string, body []byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(len(header)))
	return append(append(b, header...), body...)
}

func TestTruncatedExtendedAndFlippedBodies(t *testing.T) {
	for _, format := range []int{3, 4} {
		frame := seal(t, format, []byte("hello world"), nil)
		for n := range frame {
			if _, err := open(frame[:n], nil); err == nil {
				t.Errorf("format %d: opened with %d of %d bytes", format, n, len(frame))
			}
		}
		if _, err := open(append(bytes.Clone(frame), 0), nil); err == nil {
			t.Errorf("format %d: opened with a byte added", format)
		}
		start := 2 + int(binary.BigEndian.Uint16(frame))
		for i := start; i < len(frame); i++ {
			b := bytes.Clone(frame)
			b[i] ^= 0x80
			if _, err := open(b, nil); !errors.Is(err, ErrTag) {
				t.Errorf("format %d: byte %d flipped: %v", format, i, err)
			}
		}
	}
}

func TestWrongKeyAndWrongAAD(t *testing.T) {
	for _, format := range []int{3, 4} {
		frame := seal(t, format, []byte("hello"), []byte("right"))
		f, err := Parse(frame)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Open(nil, bytes.Repeat([]byte{8}, KeyBytes), []byte("right")); !errors.Is(err, ErrCommitment) {
			t.Errorf("format %d, wrong key: %v", format, err)
		}
		for _, aad := range [][]byte{nil, []byte("wrong"), []byte("right ")} {
			if _, err := f.Open(nil, testDEK, aad); !errors.Is(err, ErrTag) {
				t.Errorf("format %d, associated data %q: %v", format, aad, err)
			}
		}
	}
}

func TestHeadersThatNoWriterMakes(t *testing.T) {
	frame := seal(t, 4, nil, nil)
	n := binary.BigEndian.Uint16(frame)
	header, body := string(frame[2:2+n]), frame[2+n:]
	cases := map[string]string{
		"unknown version":    strings.Replace(header, `"v":4`, `"v":5`, 1),
		"version as text":    strings.Replace(header, `"v":4`, `"v":"4"`, 1),
		"unknown field":      strings.Replace(header, `"alg"`, `"x":1,"alg"`, 1),
		"duplicate field":    strings.Replace(header, `"alg"`, `"kid":"k","alg"`, 1),
		"spaces":             strings.Replace(header, `,"alg"`, `, "alg"`, 1),
		"other order":        strings.Replace(header, `"v":4,"ctx":"user-pii"`, `"ctx":"user-pii","v":4`, 1),
		"escape":             strings.Replace(header, "user-pii", `user\u002dpii`, 1),
		"trailing data":      header + " ",
		"empty name":         strings.Replace(header, "user-pii", "", 1),
		"odd name":           strings.Replace(header, "user-pii", "user pii", 1),
		"newline in base64":  strings.Replace(header, `"kc":"`, "\"kc\":\"\n", 1),
		"commitment missing": header[:strings.Index(header, `,"kc"`)] + "}",
		"empty":              "",
		"not an object":      "[]",
	}
	for name, h := range cases {
		t.Run(name, func(t *testing.T) {
			if _, err := Parse(withHeader(h, body)); !errors.Is(err, ErrFrame) {
				t.Fatalf("got %v, want ErrFrame", err)
			}
		})
	}
	long := withHeader(strings.Replace(header, "user-pii", strings.Repeat("a", MaxHeader), 1), body)
	if _, err := Parse(long); !errors.Is(err, ErrFrame) {
		t.Fatalf("header over %d bytes: %v", MaxHeader, err)
	}
}

func TestSealRefusesWhatNoReaderTakes(t *testing.T) {
	bad := []Params{
		{Format: 2, Context: "a", KeyID: "k", Algorithm: algs.AES256GCM},
		{Format: 4, Context: `a"b`, KeyID: "k", Algorithm: algs.AES256GCM},
		{Format: 4, Context: "a", KeyID: "", Algorithm: algs.AES256GCM},
		{Format: 4, Context: "a", KeyID: "k", Algorithm: "DES"},
		{Format: 3, Context: "a", KeyID: "k", Algorithm: "DES"},
		{Format: 4, Context: "a", KeyID: "k", Algorithm: algs.AES256XTS},
		{Format: 3, Context: "a", KeyID: "k", Algorithm: algs.AES256XTS},
		{Format: 4, Context: "a", KeyID: "k", Algorithm: algs.ChaCha20Poly1305MLKEM768, Encapsulated: make([]byte, 1088)},
		{Format: 4, Context: "a", KeyID: "k", Algorithm: algs.AES256GCMMLKEM768},
		{Format: 4, Context: "a", KeyID: "k", Algorithm: algs.AES256GCMMLKEM768, Encapsulated: make([]byte, MaxEncapsulated+1)},
		{Format: 4, Context: "a", KeyID: "k", Algorithm: algs.AES256GCM, Encapsulated: make([]byte, 1088)},
	}
	for _, p := range bad {
		if _, err := Seal(nil, p, testDEK, nil, nil); err == nil {
			t.Errorf("sealed with %+v", p)
		}
	}
	if _, err := Seal(nil, params(4), testDEK[:16], nil, nil); err == nil {
		t.Error("sealed with a key of 16 bytes")
	}
}
