package main

import (
	"bufio"
	"bytes"

	"cryptoserve/api/cipherform"
	"cryptoserve/engine/sys/userfile"
)

const (
	// lineBytes is the maximum length of an input line. No longer item fits in a request.
	lineBytes = inputBytes + 1<<20
	// streamLineBytes is the maximum length of a line with a ciphertext, which can be sent as a stream.
	streamLineBytes = 128 << 20
)

// splitBatchLines is like userfile.SplitLines, but fails as soon as a line without a ciphertext exceeds lineBytes.
func splitBatchLines() bufio.SplitFunc {
	searched := 0 // bytes of the current line that hold no line break
	return func(data []byte, atEOF bool) (int, []byte, error) {
		start := searched
		advance, rest, err := userfile.SplitLines(data[start:], atEOF)
		end := start + len(rest)
		if searched = 0; advance == 0 {
			end = max(len(data)-1, 0) // the last byte may be a CR
			searched = end
		}
		switch {
		case start <= lineBytes && end > lineBytes && !hasCiphertext(data[:lineBytes]):
			return 0, nil, bufio.ErrTooLong
		case advance == 0:
			return 0, nil, err
		}
		return start + advance, data[:end], err
	}
}

// hasCiphertext reports whether a line, or a JSON string in it, starts with a ciphertext.
func hasCiphertext(line []byte) bool {
	for field := range bytes.SplitSeq(line, []byte(`"`)) {
		if len(field) >= headBytes && cipherform.IsText(field) {
			return true
		}
	}
	return false
}
