package interview

import (
	"slices"
	"strings"
	"unicode"
)

// Invitation is the part of a JoinCommand that does not depend on the new host.
type Invitation struct {
	Code      string
	BackupDir string
	Method    string // empty if the command has its placeholder
	Standby   bool
}

var joinFlags = []string{"--name", "--hsm", "--method", "--backup-dir", "--standby"}

// ParseInvitation reads a pasted JoinCommand or a bare invitation code. The code may be wrapped over several lines.
func ParseInvitation(text string) Invitation {
	words := shellWords(text)
	words = words[slices.Index(words, "join")+1:]

	var code, flag string
	values := map[string]string{}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		switch {
		case slices.Contains(joinFlags, name):
			flag = name
			values[flag] = value
		case flag == "":
			code += word
		case values[flag] == "":
			values[flag] = word
		}
	}

	in := Invitation{Code: code, BackupDir: values["--backup-dir"]}
	if method := values["--method"]; method != "METHOD" {
		in.Method = method
	}
	standby, given := values["--standby"]
	in.Standby = given && standby != "false"
	return in
}

// shellWords splits a command line, and removes its quotes and backslashes. It expands nothing.
func shellWords(line string) (words []string) {
	var word strings.Builder
	var quote rune
	escaped := false

	for _, r := range line + " " {
		switch {
		case escaped:
			escaped = false
			if r != '\n' && r != '\r' {
				word.WriteRune(r)
			}
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\\':
			escaped = true
		case r == '\'' || r == '"':
			quote = r
		case !unicode.IsSpace(r):
			word.WriteRune(r)
		case word.Len() > 0:
			words = append(words, word.String())
			word.Reset()
		}
	}
	return words
}
