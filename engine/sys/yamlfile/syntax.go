package yamlfile

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// source is the text of a file, adapted to the parser. The parser follows YAML 1.1, so it takes U+0085, U+2028 and
// U+2029 for line breaks, and rejects JSON's surrogate pairs and control characters in comments. Placeholders carry
// such text through it.
type source struct {
	text     string
	marker   string // encloses an index into replaced; derived from the text's hash, so the text cannot contain it
	replaced []string
}

var (
	versionDirective = regexp.MustCompile(`(?m)^%YAML[ \t]+1\.2\b`)
	// unparsable also matches an escaped backslash, which cannot start a surrogate pair.
	unparsable = regexp.MustCompile(`\\\\|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|` +
		`[\x00-\x08\x0b-\x1f\x7f-\x9f\x{2028}\x{2029}\x{feff}\x{fffe}\x{ffff}]`)
)

func newSource(text []byte) *source {
	s := &source{marker: fmt.Sprintf("Z%.8x", sha256.Sum256(text))}
	s.text = versionDirective.ReplaceAllString(string(text), "%YAML 1.1")
	s.text = unparsable.ReplaceAllStringFunc(s.text, func(match string) string {
		if match == `\\` {
			return match
		}
		s.replaced = append(s.replaced, match)
		return s.marker + strconv.Itoa(len(s.replaced)-1) + s.marker
	})
	return s
}

// scalarText returns the text of a scalar without placeholders.
func (s *source) scalarText(n *yaml.Node) string {
	parts := strings.Split(n.Value, s.marker)
	for i := 1; i < len(parts); i += 2 {
		index, _ := strconv.Atoi(parts[i]) // written by newSource
		parts[i] = s.replaced[index]
		if parts[i][0] == '\\' && n.Style&yaml.DoubleQuotedStyle != 0 {
			_ = json.Unmarshal([]byte(`"`+parts[i]+`"`), &parts[i]) // a valid surrogate pair
		}
	}
	return strings.Join(parts, "")
}

// maxReparsedBytes limits the work spent on comments that lack a preceding space.
const maxReparsedBytes = 4 << 20

// parse returns the root of each document that has content.
func (s *source) parse() ([]*yaml.Node, error) {
	for parsed := 0; ; parsed += len(s.text) {
		roots, err := s.load()
		e, ok := errors.AsType[*yaml.LoadError](err)
		if !ok {
			return roots, err
		}
		if parsed > maxReparsedBytes || !s.separateComment(e.Mark) {
			return nil, s.syntaxError(e)
		}
	}
}

func (s *source) load() (roots []*yaml.Node, err error) {
	loader, err := yaml.NewLoader(strings.NewReader(s.text))
	if err != nil {
		return nil, err
	}
	for {
		var document yaml.Node
		if err := loader.Load(&document); errors.Is(err, io.EOF) {
			return roots, nil
		} else if err != nil {
			return nil, err
		}
		if root := document.Content[0]; !isAbsent(root) {
			roots = append(roots, root)
		}
	}
}

func isAbsent(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Value == "" && n.Style == 0 }

// separateComment inserts the space that "value"#comment lacks, and reports whether the error was at such a place.
// Earlier releases accepted this form, as most parsers do.
func (s *source) separateComment(at yaml.Mark) bool {
	lines := strings.Split(s.text, "\n")
	if at.Line < 1 || at.Line > len(lines) {
		return false
	}
	line, i := []rune(lines[at.Line-1]), at.Column-1
	if i < 1 || i >= len(line) || line[i] != '#' || !strings.ContainsRune(`"']}`, line[i-1]) {
		return false
	}
	lines[at.Line-1] = string(line[:i]) + " " + string(line[i:])
	s.text = strings.Join(lines, "\n")
	return true
}

// syntaxError converts a parser error. It does not quote the source, which could be a secret file given by mistake.
func (s *source) syntaxError(e *yaml.LoadError) error {
	lines := strings.Split(strings.TrimSuffix(s.text, "\n"), "\n")
	line, problem := min(max(e.Mark.Line, 1), len(lines)), e.Message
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
	return &Error{Line: line, Err: fmt.Errorf("invalid YAML: %s", problem)}
}
