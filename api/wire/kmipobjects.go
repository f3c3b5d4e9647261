package wire

import "strconv"

// Values of SecretStore.Kind.
const (
	StoreKindKV   = "kv"
	StoreKindKMIP = "kmip"
)

// AlgorithmAndBits describes the object's algorithm for display, as in "AES 256". It is empty if there is none.
func (o *KMIPObject) AlgorithmAndBits() string {
	if o.Algorithm == "" || o.Bits == 0 {
		return o.Algorithm
	}
	return o.Algorithm + " " + strconv.FormatUint(uint64(o.Bits), 10)
}

// LockCauses returns the cause of each of the object's locks.
func (o *KMIPObject) LockCauses() (causes []string) {
	for _, l := range o.Locks {
		causes = append(causes, l.Cause)
	}
	return causes
}

// ExportRestrictions names the attributes that keep clients from fetching the object.
func (o *KMIPObject) ExportRestrictions() (names []string) {
	if o.Sensitive {
		names = append(names, "sensitive")
	}
	if o.NotExtractable {
		names = append(names, "not-extractable")
	}
	return names
}
