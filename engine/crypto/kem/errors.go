package kem

import (
	"errors"
	"strconv"

	"cryptoserve/engine/fault"
)

// Causes of a decryption failure, for the audit log. Callers see the same error for all of them.
const (
	causeFrame   fault.Cause = "frame"   // invalid length
	causePoint   fault.Cause = "point"   // invalid ephemeral public key
	causeTag     fault.Cause = "tag"     // authentication failed
	causePadding fault.Cause = "padding" // RSA-OAEP
)

// reason describes why a key is invalid. It contains no key material and is safe to return to callers.
type reason string

func (r reason) Error() string { return string(r) }

// Reasons shared by several schemes.
const (
	errPoint   reason = "not a point on the curve"
	errScalar  reason = "not a valid private key for the curve"
	errModulus reason = "not a valid FIPS 203 encoding"
)

func malformed(op, field, detail string) error {
	return &fault.Error{
		Kind: fault.Malformed, Op: op, Detail: "the " + field + " " + detail,
		Fields: []fault.Field{{Name: field, Detail: detail}},
	}
}

// badKey returns the error for an invalid key. Library error text is dropped because it could contain key material.
func badKey(op, field string, err error) error {
	if r, ok := errors.AsType[reason](err); ok {
		return malformed(op, field, "is invalid: "+string(r))
	}
	return malformed(op, field, "is not valid for this algorithm")
}

func wrongLength(op, field string, want int) error {
	return malformed(op, field, "must be "+strconv.Itoa(want)+" bytes long")
}

func unusablePublic(op, field string) error {
	return malformed(op, field, "is invalid: the point is not on the curve or has low order")
}

func wrongAlgorithm(op, detail string) error { return malformed(op, "algorithm", detail) }

func tooLarge(op, field string, limit int) error {
	detail := "must not be longer than " + strconv.Itoa(limit) + " bytes"
	return &fault.Error{
		Kind: fault.TooLarge, Op: op, Detail: "the " + field + " " + detail,
		Fields: []fault.Field{{Name: field, Detail: detail}},
	}
}

func decryptFailed(op string, why fault.Cause) error {
	return fault.Wrap(fault.DecryptFailed, op, "decryption failed", why)
}
