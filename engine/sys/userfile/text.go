package userfile

import (
	"bytes"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text converts UTF-8, or UTF-16 with a byte-order mark, to UTF-8 with LF line endings and no mark.
func Text(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return nil, err
	}

	if bytes.ContainsRune(text, '\r') { // spares most secrets two more copies
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}

	if err := CheckText(text, 1); err != nil {
		return nil, err
	}
	return text, nil
}

// Reader decodes a stream as Text does, but leaves line endings and CheckText to the caller.
func Reader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// CheckText rejects NUL, U+FFFD and invalid UTF-8, which show that a file has another encoding or was damaged by a
// conversion. The text starts at the given line of its file.
func CheckText(text []byte, line int) error {
	i := bytes.IndexFunc(text, func(r rune) bool { return r == 0 || r == utf8.RuneError })
	if i < 0 {
		return nil
	}

	return &Error{
		Line:    line + bytes.Count(text[:i], []byte("\n")),
		Byte:    i - bytes.LastIndexByte(text[:i], '\n'),
		Problem: "the text is not UTF-8, or contains NUL or U+FFFD",
		Hint:    "save the file as UTF-8",
	}
}

// SplitLines is a bufio.SplitFunc for lines that end with LF, CR LF or CR.
func SplitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	i := bytes.IndexAny(data, "\r\n")
	switch {
	case i < 0 && atEOF && len(data) > 0:
		return len(data), data, nil
	case i < 0:
		return 0, nil, nil
	case data[i] == '\n':
		return i + 1, data[:i], nil
	case i+1 < len(data) && data[i+1] == '\n':
		return i + 2, data[:i], nil
	case i+1 < len(data) || atEOF:
		return i + 1, data[:i], nil
	default:
		return 0, nil, nil // need more data to check for LF
	}
}

// FormatWarning returns a warning if data has formatting that the user may not have intended, such as a trailing line
// break. It returns "" otherwise.
func FormatWarning(data []byte) string {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")), bytes.HasPrefix(data, []byte("\xfe\xff")):
		return "is in UTF-16"
	case bytes.HasPrefix(data, []byte("\ufeff")):
		return "begins with a byte-order mark"
	case bytes.HasSuffix(data, []byte("\n")):
		return "ends with a line break"
	case len(data) > 0 && CheckNoSurroundingSpace(data) != nil:
		return "has leading or trailing whitespace"
	}
	return ""
}
