package keys

import (
	"bytes"
	"strings"
	"testing"
)

// The labels were computed with sha256sum. They name objects in HSMs, so they must never change.
func TestResidentLabel(t *testing.T) {
	reference := "cs/1/resident/\x00\x00" + strings.Repeat("i", 24)
	for blob, want := range map[string]string{
		reference:               "cs-key-8a4f6e25c4253d25c8b5c777",
		reference + "check":     "cs-key-8a4f6e25c4253d25c8b5c777",
		strings.Repeat("w", 48): "cs-key-94df6c2823068df56eae9df5",
	} {
		if got := ResidentLabel([]byte(blob)); got != want {
			t.Errorf("ResidentLabel(%q) = %s, want %s", blob, got, want)
		}
	}
}

func TestReferences(t *testing.T) {
	adopted := AdoptedKey{Store: "pki", URI: "pkcs11:object=ca", Local: true}
	const stored = "cs/1/adopted/\x00\x00\x00" +
		`{"store":"pki","uri":"pkcs11:object=ca","extractable":false,"local":true}`
	if got := string(adopted.Blob()); got != stored {
		t.Errorf("Blob() = %q, want %q", got, stored)
	}
	if check, _ := ParseResident(append(NewResident(), "check"...)); string(check) != "check" {
		t.Errorf("key check value = %q", check)
	}
	if bytes.Equal(NewResident(), NewResident()) {
		t.Error("two resident keys have the same ID")
	}
	for name, c := range map[string]struct {
		blob              []byte
		resident, adopted bool
	}{
		"resident":  {blob: NewResident(), resident: true},
		"truncated": {blob: NewResident()[:39]},
		"adopted":   {blob: []byte(stored), adopted: true},
		"wrapped":   {blob: make([]byte, 48)},
		"none":      {},
	} {
		v := Version{Wrapped: c.blob}
		if v.Resident() != c.resident || v.Adopted() != c.adopted || v.HSMOnly() != (c.resident || c.adopted) {
			t.Errorf("%s: resident %v, adopted %v, HSM only %v", name, v.Resident(), v.Adopted(), v.HSMOnly())
		}
	}
}

func FuzzParseAdopted(f *testing.F) {
	f.Add(AdoptedKey{Store: "pki", URI: "pkcs11:id=%01", Extractable: true}.Blob())
	f.Add([]byte(adoptedPrefix + "{}"))
	f.Fuzz(func(t *testing.T, blob []byte) {
		k, ok := ParseAdopted(blob)
		if !ok {
			return
		}
		if again, ok := ParseAdopted(k.Blob()); !ok || again != k {
			t.Errorf("%+v was parsed again as %+v", k, again)
		}
	})
}
