package userfile

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Config is like Text, but also replaces Unicode spaces with ASCII spaces where they are YAML syntax. Spaces within
// values are kept.
func Config(data []byte) ([]byte, error) {
	text, err := Text(data)
	if err != nil {
		return nil, err
	}
	odd := func(r rune) bool { return r > unicode.MaxASCII && isBlank(r) }
	if !bytes.ContainsFunc(text, odd) {
		return text, nil
	}
	var out strings.Builder
	rest := string(text)
	var quote rune     // the open quote character, or 0
	last := rune('\n') // the last non-blank character
	for rest != "" {
		r, n := utf8.DecodeRuneInString(rest)
		if quote != 0 || !isBlank(r) || r == '\n' {
			switch {
			case quote == '"' && r == '\\' && len(rest) > 1:
				_, more := utf8.DecodeRuneInString(rest[1:])
				n += more
			case quote == r:
				quote = 0
			case quote == 0 && (r == '"' || r == '\'') && strings.ContainsRune(beforeValue, last):
				quote = r
			}
			out.WriteString(rest[:n])
			last, rest = r, rest[n:]
			continue
		}
		after := strings.TrimLeftFunc(rest, func(r rune) bool { return isBlank(r) && r != '\n' })
		run := rest[:len(rest)-len(after)]
		next, _ := utf8.DecodeRuneInString(after)
		if after == "" || strings.ContainsRune(beforeValue, last) || strings.ContainsRune(afterValue, next) {
			run = strings.Repeat(" ", utf8.RuneCountInString(run))
		}
		out.WriteString(run)
		rest = after
	}
	return []byte(out.String()), nil
}

// beforeValue and afterValue are the characters that delimit YAML values.
const (
	beforeValue = "\n:-,[{"
	afterValue  = "\n#:,]}"
)
