package userfile

import (
	"bytes"
	"encoding/json"
	"regexp"
	"unicode/utf8"
)

// unicodeSpace captures a character that looks like a space or is invisible, but that YAML reads as part of a value.
const unicodeSpace = `([\x{a0}\x{1680}\x{2000}-\x{200b}\x{202f}\x{205f}\x{3000}\x{feff}])`

// misplacedSpace matches a unicodeSpace next to a YAML delimiter. One between two words is part of the value.
var misplacedSpace = regexp.MustCompile(`(?:^|[\s:,\[{-])` + unicodeSpace + `|` + unicodeSpace + `(?:$|[\s#:,\]}])`)

// Config is like Text, but also rejects no-break spaces that would silently change the structure of a YAML document.
func Config(data []byte) ([]byte, error) {
	text, err := Text(data)
	if err != nil {
		return nil, err
	}
	if json.Valid(text) { // such a space can then only be within a string
		return text, nil
	}

	for i, line := range bytes.Split(text, []byte("\n")) {
		isComment := bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("#"))
		match := misplacedSpace.FindSubmatchIndex(line)
		if isComment || match == nil {
			continue
		}

		at := max(match[2], match[4]) // the other group is -1
		space, _ := utf8.DecodeRune(line[at:])
		return nil, &Error{
			Line: i + 1, Byte: at + 1, Problem: "found " + describeRune(space), Hint: "replace it with a plain space",
		}
	}
	return text, nil
}
