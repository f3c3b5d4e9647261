package sink

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"

	"cryptoserve/engine/audit"
)

const (
	hashStart, hashEnd = `,"hash":"`, `"}`
	previousStart      = `,"prev":"`
	hashDigits         = 2 * audit.HashBytes
	// maxPreviousOffset is how many bytes at the start of a line are searched for the previous line's hash (the "prev"
	// field). Only a few numeric fields precede that hash.
	maxPreviousOffset = 160
)

// detectTampering describes how a line was tampered with, or returns "" if the line is intact. The argument previous is
// the hash of the previous line, or zero if unknown. The check runs for every record, so it computes only one SHA-256.
// The descriptions are forwarded in event.reason, where collectors may match on them.
func detectTampering(line []byte, previous audit.Hash) string {
	end := len(line) - len(hashStart) - hashDigits - len(hashEnd)
	if end < 0 || !bytes.HasPrefix(line[end:], []byte(hashStart)) || !bytes.HasSuffix(line, []byte(hashEnd)) || audit.Hash(sha256.Sum256(line[:end])) != hashOf(line) {
		return "the record does not match its hash"
	}
	if previous == (audit.Hash{}) {
		return ""
	}
	_, digits, _ := bytes.Cut(line[:min(end, maxPreviousOffset)], []byte(previousStart))
	if stated, err := hex.DecodeString(string(digits[:min(len(digits), hashDigits)])); err != nil || !bytes.Equal(stated, previous[:]) {
		return "the record does not go on from the one before"
	}
	return ""
}

// hashOf returns the hash at the end of a line without verifying it, or the zero hash if it is malformed.
func hashOf(line []byte) (hash audit.Hash) {
	const digits, end = 2 * audit.HashBytes, len(`"}`)
	if len(line) >= digits+end {
		if n, err := hex.Decode(hash[:], line[len(line)-digits-end:len(line)-end]); err != nil {
			clear(hash[:n])
		}
	}
	return hash
}
