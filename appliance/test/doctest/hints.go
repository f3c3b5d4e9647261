package doctest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Hint is a command that a message tells its reader to run.
type Hint struct {
	File    string
	Command string
	Role    string // the last role that the message names before the command, if any
}

var (
	noHints     = regexp.MustCompile(`^(tools/dev|api/python/tests|engine/enginetest/testbed|cluster/state)/`)
	instruction = regexp.MustCompile(`(?i)\b(run|with|use|see|check|then|or)\s+$`)
	namedRole   = regexp.MustCompile(`(?is).*\ban (admin|owner|operator)`)
	placeholder = regexp.MustCompile(`'?\b[A-Z][A-Z-]+(\.\.\.)?'?|\{\}`)
	nextCommand = regexp.MustCompile(`, or | && `)
	afterwards  = regexp.MustCompile(`[;)].*`)
	docstring   = regexp.MustCompile(`(?s)""".*?"""`)
)

// Hints returns the hints in the product's messages, alerts and console. Manual pages and command help are left out.
func Hints(tb testing.TB, root string) (found []Hint) {
	tb.Helper()
	for name, text := range Files(tb, root, ".go", ".yaml", ".yml", ".py", ".html") {
		if noHints.MatchString(name) || !strings.Contains(text, "cryptoserve ") && !strings.Contains(text, "cryptoserved ") {
			continue
		}
		messages := strings.Split(text, "\n")
		switch filepath.Ext(name) {
		case ".go":
			messages, _ = goText(text, "Long", "Example")
		case ".py":
			text = pythonJoined.ReplaceAllString(docstring.ReplaceAllString(text, ""), "")
			text = pythonField.ReplaceAllString(text, computed) // fields may be nested
			messages = strings.Split(pythonField.ReplaceAllString(text, computed), "\n")
		}
		for _, message := range messages {
			found = append(found, hintsIn(name, message)...)
		}
	}
	return found
}

// hintsIn returns the hints in a message. A quoted command is only a mention, as in "the file that 'cryptoserve init'
// writes", unless it follows a word such as "run", has a placeholder or is set as HTML code.
func hintsIn(file, message string) (found []Hint) {
	message = formatVerb.ReplaceAllString(strings.ReplaceAll(message, "\\\n", " "), computed)
	add := func(before, command string) {
		hint := Hint{File: file}
		if m := namedRole.FindStringSubmatch(before); m != nil {
			hint.Role = m[1]
		}
		for _, hint.Command = range nextCommand.Split(strings.Join(strings.Fields(command), " "), -1) {
			found = append(found, hint)
		}
	}
	for _, m := range quoted.FindAllStringSubmatchIndex(message, -1) {
		before, command := message[:m[4]-1], message[m[4]:m[5]]
		if instruction.MatchString(before) || placeholder.MatchString(command) || message[m[5]] == '<' {
			add(before, command)
		}
	}
	if filepath.Ext(file) == ".go" && !fileMagic.MatchString(message) {
		for _, m := range unquoted.FindAllStringSubmatchIndex(message, -1) {
			add(message[:m[4]], afterwards.ReplaceAllString(message[m[4]:m[5]], ""))
		}
	}
	return found
}

// Pattern matches the command with one word in place of each placeholder.
func (h Hint) Pattern() *regexp.Regexp {
	literal := regexp.QuoteMeta(placeholder.ReplaceAllString(h.Command, computed))
	return regexp.MustCompile("^" + strings.ReplaceAll(literal, computed, `\S+`) + "$")
}
