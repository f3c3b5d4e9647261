//go:build e2e

package installtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// pageText returns a page of the manual.
func pageText(t *testing.T, page string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../../docs", page))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// codeBlocks returns the indented and fenced code blocks of a page of the manual. With a heading, it returns only those
// of that section.
func codeBlocks(t *testing.T, page, heading string) []string {
	t.Helper()
	text := pageText(t, page)
	if heading != "" {
		_, text, _ = strings.Cut(text, "\n## "+heading+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
	}
	var blocks []string
	var fenceIndent string
	fenced, indented := false, false
	for line := range strings.Lines(text) {
		before, _, isFence := strings.Cut(line, "```")
		code, isIndented := strings.CutPrefix(line, "    ")
		switch {
		case isFence:
			if fenced, fenceIndent = !fenced, before; fenced {
				blocks = append(blocks, "")
			}
		case fenced:
			blocks[len(blocks)-1] += strings.TrimPrefix(line, fenceIndent)
		case isIndented && indented:
			blocks[len(blocks)-1] += code
		case isIndented:
			blocks = append(blocks, code)
		}
		indented = isIndented
	}
	return blocks
}

// manual returns the first code block of a section of start/install.md.
func manual(t *testing.T, heading string) string {
	t.Helper()
	blocks := codeBlocks(t, "start/install.md", heading)
	if len(blocks) == 0 {
		t.Fatalf("start/install.md has no code under %q", heading)
	}
	return blocks[0]
}

// block returns the first code block of a page that contains text. Pairs of strings replace its placeholders.
func (l *lab) block(page, text string, placeholders ...string) string {
	l.t.Helper()
	for _, block := range codeBlocks(l.t, page, "") {
		if strings.Contains(block, text) {
			return strings.NewReplacer(placeholders...).Replace(block)
		}
	}
	l.t.Fatalf("%s has no code block with %q", page, text)
	return ""
}

// line is like block, but returns only the line that contains text, without its comment.
func (l *lab) line(page, text string, placeholders ...string) (command string) {
	l.t.Helper()
	for line := range strings.Lines(l.block(page, text)) {
		if strings.Contains(line, text) {
			command, _, _ = strings.Cut(line, "  #")
			break
		}
	}
	return strings.NewReplacer(placeholders...).Replace(strings.TrimSpace(command))
}

// minimum returns the minimum version of a platform component according to the manual.
func (l *lab) minimum(component string) string {
	l.t.Helper()
	page, err := os.ReadFile("../../docs/reference/platforms.md")
	if err != nil {
		l.t.Fatal(err)
	}
	return l.match(`\| `+component+` \| ([0-9.]+) \|`, string(page))
}
