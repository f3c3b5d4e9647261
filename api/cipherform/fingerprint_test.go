package cipherform

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"cryptoserve/engine/format/envelope"
)

func noise(seed byte, n int) string {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return string(b)
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

func framed(header, body string) string {
	return string(binary.BigEndian.AppendUint16(nil, uint16(len(header)))) + header + body
}

var (
	header4 = `{"v":4,"ctx":"pii","kid":"key_1","alg":"AES-256-GCM","salt":"` + b64(noise(1, 32)) +
		`","kc":"` + b64(noise(2, 32))
	format4  = framed(header4+`"}`, noise(3, 41))
	streamed = framed(header4+streamEnding, noise(4, 300))
	format1  = framed(`{"v":1,"ctx":"old","kid":"k","alg":"AES-256-GCM","nonce":"`+b64(noise(5, 12))+`"}`, noise(6, 16))
)

func storedForms(ciphertext string) []string {
	text, digits := b64(ciphertext), hex.EncodeToString([]byte(ciphertext))
	return []string{
		ciphertext, text, "\ufeff\"" + text + "\"\r\n", text[:20] + "\n" + text[20:],
		base64.RawURLEncoding.EncodeToString([]byte(ciphertext)), `{"ciphertext":"` + text + `","format":4}`,
		`{"ciphertext":"` + text + `","key_id":"key_a-context-with-a-rather-long-name_8b8dd2f3c41570cb","warnings":["a b"]}`,
		digits, strings.ToUpper(digits), `\x` + digits, `\\x` + digits, "0x" + digits, digits[:40] + "\n" + digits[40:],
		`\x` + hex.EncodeToString([]byte(text)),
	}
}

func checkIdentity(t *testing.T, value string, want Identity) {
	t.Helper()

	got, err := Fingerprint([]byte(value))
	got.unpadded = "" // random bytes can look like padding
	if err != nil || got != want {
		t.Errorf("%q: got %+v, %v; want %+v", value, got, err, want)
	}
}

func TestFingerprintAgreesWithTheNode(t *testing.T) {
	for _, ciphertext := range []string{format4, streamed, format1} {
		frame, err := envelope.Parse([]byte(ciphertext))
		if err != nil {
			t.Fatal(err)
		}

		want := Identity{Context: frame.Context, KeyID: frame.KeyID, Algorithm: "AES-256-GCM", Stream: frame.Stream}
		want.Fingerprint = envelope.Fingerprint([]byte(ciphertext))
		if frame.Stream {
			want.Fingerprint = frame.StreamFingerprint()
		}

		column := ColumnPrefix + b64(ciphertext)
		for _, value := range append(storedForms(ciphertext), column, "0x"+hex.EncodeToString([]byte(column))) {
			checkIdentity(t, value, want)
		}
	}
}

func TestFingerprintWithoutHeader(t *testing.T) {
	startsLikeHex := "\xd3\x10" + noise(0, 30) // its base64 starts with 0x
	ciphertexts := []string{startsLikeHex, "..{\"" + noise(0, 30)}
	for seed := range byte(255) {
		ciphertexts = append(ciphertexts, noise(seed, minHeaderless+int(seed%5)))
	}

	for _, ciphertext := range ciphertexts {
		want := Identity{Fingerprint: envelope.Fingerprint([]byte(ciphertext))}
		for _, value := range storedForms(ciphertext) {
			checkIdentity(t, value, want)
		}

		want.VaultVersion = 12
		checkIdentity(t, "vault:v12:"+b64(ciphertext), want)
		checkIdentity(t, `{"data":{"ciphertext":"vault:v12:`+b64(ciphertext)+`"}}`, want)
	}
}

func TestFingerprintOfAStreamsHead(t *testing.T) {
	want, _ := Fingerprint([]byte(streamed))
	for _, value := range []string{streamed, b64(streamed), hex.EncodeToString([]byte(streamed))} {
		for cut := range 8 {
			checkIdentity(t, value[:len(value)/2+cut], want)
		}
	}
}

func TestFingerprintRejectsOtherValues(t *testing.T) {
	digits := hex.EncodeToString([]byte(format4))
	utf16 := "\xff\xfe" + strings.Join(strings.Split(b64(format4), ""), "\x00") + "\x00"
	for _, value := range []string{
		"", "NULL", `\N`, "{}", "ENC:", "vault:v1:", "vault:vx:" + b64(format4), "ENC:" + b64(noise(1, 40)),
		"the patient was seen on Monday and sent home again", "Herr M\xfcller, Hauptstra\xdfe 12, 50667 K\xf6ln, Germany",
		"患者は月曜日に診察を受けて帰宅しました", "123e4567-e89b-12d3-a456-426614174000", utf16, noise(1, minHeaderless-1),
		format4[:40], format4[:len(format4)-30], streamed[:100], digits[:len(digits)-1], "0x" + digits + "zz",
		b64(format4) + "!", b64(noise(1, 40)) + "\n" + b64(noise(2, 40)), format4 + format4,
		format4 + "\x00\x00\x00\x00", b64(format4 + "    "), "vault:v1:" + b64(noise(1, 40)+strings.Repeat("\x00", 24)),
		`{"ciphertext":"` + b64(format4) + `","ciphertext":"` + b64(format1) + `"}`,
		`{"ciphertext":"` + b64(format4) + `","previous":["ENC:` + b64(format1) + `"]}`,
		`{"notes":"` + b64(noise(1, 40)) + `","ciphertext":"` + b64(format4) + `"}`,
	} {
		if got, err := Fingerprint([]byte(value)); err == nil {
			t.Errorf("%q was identified as %+v", value, got)
		}
	}
}

// FuzzFingerprint checks that a value has the fingerprint of the bytes that an SDK sends for it.
func FuzzFingerprint(f *testing.F) {
	for _, value := range storedForms(format4) {
		f.Add([]byte(value))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		got, err := Fingerprint(value)
		sent, _ := Decode(value)
		frame, parseErr := envelope.Parse(sent)
		if err == nil && parseErr == nil && !frame.Stream && got.Fingerprint != envelope.Fingerprint(sent) {
			t.Errorf("got %x for %q", got.Fingerprint, sent)
		}
	})
}

func BenchmarkFingerprint(b *testing.B) {
	value := []byte(ColumnPrefix + b64(format4))
	for b.Loop() {
		if _, err := Fingerprint(value); err != nil {
			b.Fatal(err)
		}
	}
}
