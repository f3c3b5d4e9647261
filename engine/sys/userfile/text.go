package userfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// encodings maps byte-order marks to encodings, longer marks first. A nil encoding is UTF-8.
var encodings = []struct {
	mark string
	of   encoding.Encoding
}{
	{"\xef\xbb\xbf", nil},
	{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", utf16LE},
	{"\xfe\xff", utf16BE},
}

var (
	utf16LE = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	utf16BE = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
)

// sniffBytes is the number of bytes needed to detect the encoding.
const sniffBytes = 4

// detectEncoding returns the encoding of a text (nil for UTF-8) and the length of its byte-order mark. Without a mark,
// it recognizes UTF-16 by a zero byte in the first character, as in RFC 4627 section 3. That works if the first
// character is below U+0100.
func detectEncoding(head []byte) (of encoding.Encoding, mark int) {
	for _, e := range encodings {
		if bytes.HasPrefix(head, []byte(e.mark)) {
			return e.of, len(e.mark)
		}
	}
	switch {
	case len(head) < 2 || head[0] == 0 && head[1] == 0:
		return nil, 0
	case head[1] == 0:
		return utf16LE, 0
	case head[0] == 0:
		return utf16BE, 0
	}
	return nil, 0
}

// Text converts data to UTF-8 with LF line endings and no byte-order mark.
func Text(data []byte) ([]byte, error) {
	of, mark := detectEncoding(data)
	data = data[mark:]
	if of != nil {
		if (of == utf16LE || of == utf16BE) && !validUTF16(data, of) {
			return nil, &Error{Problem: "the UTF-16 text is truncated or corrupt", Hint: "save the file as UTF-8"}
		}
		var err error
		if data, err = of.NewDecoder().Bytes(data); err != nil {
			return nil, &Error{Problem: "the text cannot be decoded", Hint: "save the file as UTF-8"}
		}
	}
	if err := checkUTF8(data, 1); err != nil {
		return nil, err
	}
	return normalizeNewlines(data), nil
}

// validUTF16 reports whether every surrogate is paired. The decoder would silently replace unpaired ones.
func validUTF16(data []byte, of encoding.Encoding) bool {
	var order binary.ByteOrder = binary.LittleEndian
	if of == utf16BE {
		order = binary.BigEndian
	}
	if len(data)%2 != 0 {
		return false
	}
	for i := 0; i < len(data); i += 2 {
		c := rune(order.Uint16(data[i:]))
		if !utf16.IsSurrogate(c) {
			continue
		}
		if i += 2; i == len(data) || utf16.DecodeRune(c, rune(order.Uint16(data[i:]))) == utf8.RuneError {
			return false
		}
	}
	return true
}

// checkUTF8 returns an error with the position of the first invalid byte. The "line" argument is the line number at
// which data starts.
func checkUTF8(data []byte, line int) error {
	if utf8.Valid(data) {
		return nil
	}
	start := 0
	for i := 0; i < len(data); {
		r, n := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && n == 1 {
			return &Error{
				Line: line, Byte: i - start + 1, Problem: "the text is not UTF-8; it may use an encoding such as Windows-1252",
				Hint: "save the file as UTF-8",
			}
		}
		i += n
		if r == '\n' || r == '\r' && (i == len(data) || data[i] != '\n') {
			line, start = line+1, i
		}
	}
	return nil
}

func normalizeNewlines(data []byte) []byte {
	if bytes.IndexByte(data, '\r') < 0 {
		return data
	}
	out := make([]byte, 0, len(data))
	for i, c := range data {
		switch {
		case c != '\r':
			out = append(out, c)
		case i+1 == len(data) || data[i+1] != '\n':
			out = append(out, '\n')
		}
	}
	return out
}

// Reader returns a reader that converts UTF-16 or UTF-32 to UTF-8 and strips the byte-order mark. Invalid UTF-8 is
// passed through.
func Reader(r io.Reader) (io.Reader, error) {
	head := make([]byte, sniffBytes)
	n, err := io.ReadFull(r, head)
	if err != nil && n == 0 && err != io.EOF {
		return nil, sanitizeError(err)
	}
	of, mark := detectEncoding(head[:n])
	all := io.MultiReader(bytes.NewReader(head[mark:n]), r)
	if of == nil {
		return all, nil
	}
	return transform.NewReader(all, of.NewDecoder()), nil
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
	of, mark := detectEncoding(data)
	switch {
	case of != nil:
		return "is in UTF-16"
	case mark > 0:
		return "begins with a byte-order mark"
	case bytes.HasSuffix(data, []byte("\n")):
		return "ends with a line break"
	case len(data) > 0 && CheckNoSurroundingSpace(data) != nil:
		return "has leading or trailing whitespace"
	}
	return ""
}
