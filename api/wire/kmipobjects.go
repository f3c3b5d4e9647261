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
