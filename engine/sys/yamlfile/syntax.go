package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

var (
	versionDirective = regexp.MustCompile(`(?m)^%YAML[ \t]+1\.2\b`)
	jsonString       = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	// invisible matches the characters that the parser rejects, and those that it takes for line breaks although editors
	// do not, so that they could hide a setting in a comment.
	invisible = regexp.MustCompile(`[\x00-\x08\x0b-\x1f\x7f-\x9f\x{2028}\x{2029}\x{feff}\x{fffe}\x{ffff}]`)
)

// parse returns the root of each document that has content.
func parse(text []byte) (roots []*yaml.Node, err error) {
	text = forYAML11(text)
	if at := invisible.FindIndex(text); at != nil {
		character, _ := utf8.DecodeRune(text[at[0]:])
		line := 1 + bytes.Count(text[:at[0]], []byte("\n"))
		return nil, &Error{Line: line, Err: fmt.Errorf("invisible character %U; remove it", character)}
	}

	loader, err := yaml.NewLoader(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	for {
		var document yaml.Node
		err := loader.Load(&document)
		if errors.Is(err, io.EOF) {
			return roots, nil
		} else if e, ok := errors.AsType[*yaml.LoadError](err); ok {
			return nil, syntaxError(string(text), e)
		} else if err != nil {
			return nil, err
		}

		if root := document.Content[0]; !isAbsent(root) {
			roots = append(roots, root)
		}
	}
}

// forYAML11 adapts text to the parser without moving a line. The parser follows YAML 1.1, which is not a superset of
// JSON: it has no surrogate pairs, and its strings cannot contain every character.
func forYAML11(text []byte) []byte {
	if !json.Valid(text) {
		return versionDirective.ReplaceAll(text, []byte("%YAML 1.1"))
	}
	return jsonString.ReplaceAllFunc(text, func(literal []byte) []byte {
		var value string
		_ = json.Unmarshal(literal, &value)    // part of a valid document
		return strconv.AppendQuote(nil, value) // Go's escape sequences are a subset of YAML's
	})
}

func isAbsent(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Value == "" && n.Style == 0 }

// syntaxError converts a parser error. It does not quote the source, which could be a secret file given by mistake.
func syntaxError(text string, e *yaml.LoadError) error {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	line, problem := min(max(e.Mark.Line, 1), len(lines)), e.Message
	hint := falseSpaceHint(lines[:line])
	switch start := e.ContextMark.Line; {
	case e.Stage == yaml.ComposerStage: // the message contains the alias, which may be an unquoted password
		return &Error{Line: line, Err: errUndefinedAlias}
	case strings.HasPrefix(strings.TrimLeft(lines[line-1], " "), "\t"):
		problem += "; indent with spaces, not tabs"
	case strings.HasPrefix(lines[line-1], "```"):
		problem += "; remove the Markdown code fence"
	case start < 1 || start >= line:
	case e.Stage == yaml.ScannerStage: // a missing quote or colon is noticed only on a later line
		line, problem = start, problem+" "+e.ContextMsg
	default:
		problem += fmt.Sprintf(" %s that starts on line %d", e.ContextMsg, start)
	}
	return &Error{Line: line, Err: fmt.Errorf("invalid YAML: %s%s", problem, hint)}
}
