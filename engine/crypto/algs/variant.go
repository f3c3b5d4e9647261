package algs

import "strings"

// Only transit requests can select these names, which are not part of the algorithm table.
const (
	SHA1   Name = "SHA-1"
	NoHash Name = "none" // the input of a PKCS#1 v1.5 signature is padded as it is, without a DigestInfo
)

// Variant is a set of options that lower the strength or the FIPS approval of a signature algorithm.
type Variant uint8

// The members of a Variant.
const (
	WithSHA1 Variant = 1 << iota
	With224BitHash
	WithNoHash
	WithLongSalt   // a PSS salt that is longer than the digest: FIPS 186-5 section 5.4
	WithDerivedKey // a private key that does not come from a random bit generator: FIPS 186-5 appendix A.2.3
	With256BitHash // a hash that is weaker than the curve
	With384BitHash
)

// sha1SecurityBits is the cost of the known collision attacks.
const sha1SecurityBits = 63

var variants = []struct {
	Variant
	suffix   string
	bits     uint16 // upper bound for Row.SecurityBits
	approval Approval
}{
	{WithSHA1, "/SHA-1", sha1SecurityBits, NotApproved},
	{With224BitHash, "/224-bit-hash", 112, Approved},
	{WithNoHash, "/no-hash", sha1SecurityBits, NotApproved}, // the input can be a SHA-1 DigestInfo
	{WithLongSalt, "/long-salt", 256, NotApproved},
	{WithDerivedKey, "/derived", 256, ApprovedProcess},
	{With256BitHash, "/256-bit-hash", 128, Approved},
	{With384BitHash, "/384-bit-hash", 192, Approved},
}

// With returns the row for a variant of the algorithm. It keeps its name, so that policies about that name still apply.
func (r Row) With(set Variant) Row {
	r.Variant |= set
	for _, v := range variants {
		if set&v.Variant != 0 {
			r.SecurityBits, r.Approval = min(r.SecurityBits, v.bits), min(r.Approval, v.approval)
		}
	}
	return r
}

// Label returns the algorithm's name and variant, for messages and audit records.
func (r Row) Label() string {
	label := string(r.Name)
	for _, v := range variants {
		if r.Variant&v.Variant != 0 {
			label += v.suffix
		}
	}
	return label
}

// LookupLabel is like Lookup for a result of Row.Label.
func LookupLabel(label string) (Row, bool) {
	var set Variant
	for _, v := range variants {
		if before, after, ok := strings.Cut(label, v.suffix); ok {
			label, set = before+after, set|v.Variant
		}
	}
	row, ok := Lookup(Name(label))
	return row.With(set), ok
}
