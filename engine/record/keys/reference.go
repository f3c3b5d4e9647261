package keys

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
)

// Version.Wrapped holds either a wrapped key or a reference to a key that never leaves its HSM. A reference starts with
// one of the prefixes below. The output of AES key wrap is pseudorandom, so it does not start with either in practice.
// References require cluster protocol version 4.
//
//	resident key: residentPrefix (16 bytes) || random ID (24 bytes) || key check value (empty for a signing key)
//	adopted key:  adoptedPrefix (16 bytes) || AdoptedKey as JSON
const (
	residentPrefix = "cs/1/resident/\x00\x00"
	adoptedPrefix  = "cs/1/adopted/\x00\x00\x00"

	residentIDBytes = 24
	residentBytes   = len(residentPrefix) + residentIDBytes
)

// ResidentLabelPrefix starts the PKCS#11 label of every resident key.
const ResidentLabelPrefix = "cs-key-"

// NewResident returns a reference for a new resident key: a key that the appliance generates in an HSM that cannot wrap
// keys. Append its key check value, if any, after generating it.
func NewResident() []byte {
	id := make([]byte, residentIDBytes)
	rand.Read(id)
	return slices.Concat([]byte(residentPrefix), id)
}

// ParseResident reports whether blob refers to a resident key, and returns the key check value, if any.
func ParseResident(blob []byte) (check []byte, ok bool) {
	if len(blob) < residentBytes || !bytes.HasPrefix(blob, []byte(residentPrefix)) {
		return nil, false
	}
	return blob[residentBytes:], true
}

// ResidentLabel returns the PKCS#11 label under which an HSM that cannot wrap keys stores the key. blob is either a
// resident key reference or a wrapped key that was migrated to such an HSM. The label does not depend on the key check
// value.
func ResidentLabel(blob []byte) string {
	if _, ok := ParseResident(blob); ok {
		blob = blob[:residentBytes]
	}
	sum := sha256.Sum256(blob)
	return ResidentLabelPrefix + hex.EncodeToString(sum[:12])
}

// AdoptedKey locates a key pair that another application created in an HSM partition. Version.Public identifies the key
// itself.
type AdoptedKey struct {
	// Store is the name of an hsm.stores entry in the configuration file.
	Store string `json:"store"`
	// URI selects the key pair in the store by label, ID or both (RFC 7512).
	URI string `json:"uri"`
	// Extractable and Local are the private key's CKA_EXTRACTABLE and CKA_LOCAL when it was adopted.
	Extractable bool `json:"extractable"`
	Local       bool `json:"local"`
}

// Blob returns the reference to store in Version.Wrapped.
func (k AdoptedKey) Blob() []byte {
	encoded, _ := json.Marshal(k) // strings and booleans always encode
	return slices.Concat([]byte(adoptedPrefix), encoded)
}

// ParseAdopted returns the adopted key that blob refers to, if it refers to one.
func ParseAdopted(blob []byte) (k AdoptedKey, ok bool) {
	encoded, ok := bytes.CutPrefix(blob, []byte(adoptedPrefix))
	if !ok || json.Unmarshal(encoded, &k) != nil || k.Store == "" || k.URI == "" {
		return AdoptedKey{}, false
	}
	return k, true
}

// Resident reports whether the version's key was generated as a resident key.
func (v *Version) Resident() bool {
	_, ok := ParseResident(v.Wrapped)
	return ok
}

// Adopted reports whether the version's key is an adopted key.
func (v *Version) Adopted() bool { return bytes.HasPrefix(v.Wrapped, []byte(adoptedPrefix)) }

// HSMOnly reports whether the version's key exists only in an HSM. No master key protects such a key, and neither
// backups nor key custodians can recover it.
func (v *Version) HSMOnly() bool { return v.Resident() || v.Adopted() }

// Storage returns how the version's key is stored, as the API reports it: "sealed", "wrapped", "resident" or "adopted".
// It returns "" for a derived or destroyed key.
func (v *Version) Storage() string {
	switch {
	case v.Resident():
		return "resident"
	case v.Adopted():
		return "adopted"
	case len(v.Wrapped) > 0:
		return "wrapped"
	case len(v.Sealed) > 0:
		return "sealed"
	default:
		return ""
	}
}
