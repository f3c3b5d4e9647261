//go:build e2e

package installtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/test/doctest"
)

// pageText returns a page of the manual, with SoftHSM2 in place of its example HSM.
func pageText(t *testing.T, page string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../../docs", page))
	if err != nil {
		t.Fatal(err)
	}
	return doctest.WithSoftHSM(string(content))
}

// codeBlocks returns the code blocks of a page of the manual, except for text blocks, which usually show output. With a
// heading, it returns only those of that section. In a runbook, the commands under one heading count as one block.
func codeBlocks(t *testing.T, page, heading string) []string {
	t.Helper()
	text := pageText(t, page)
	if heading != "" {
		_, text, _ = strings.Cut(text, "\n## "+heading+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
	}
	if strings.HasPrefix(page, "runbooks/") {
		return doctest.Procedures(text)
	}

	var blocks []string
	for _, block := range doctest.Blocks(text) {
		if block.Language != "text" {
			blocks = append(blocks, block.Code)
		}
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
	blocks := codeBlocks(l.t, page, "")
	for _, block := range doctest.Blocks(pageText(l.t, page)) {
		if block.Language == "text" { // it may be a configuration file, but must not hide a command
			blocks = append(blocks, block.Code)
		}
	}

	for _, block := range blocks {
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
