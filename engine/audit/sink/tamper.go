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
	// maxPreviousOffset is where the hash of the line before stands at the latest: behind two numbers.
	maxPreviousOffset = 160
)

// detectTampering describes how a line was tampered with, or returns "". previous is the hash of the line before, zero
// if that is not known. It costs one SHA-256 and no more: each record passes here.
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

// hashOf returns the hash of a line, which stands at its end. That of a damaged line is zero, or what it says.
func hashOf(line []byte) (hash audit.Hash) {
	const digits, end = 2 * audit.HashBytes, len(`"}`)
	if len(line) >= digits+end {
		if n, err := hex.Decode(hash[:], line[len(line)-digits-end:len(line)-end]); err != nil {
			clear(hash[:n])
		}
	}
	return hash
}
