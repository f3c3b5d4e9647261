//go:build e2e

package browsertest

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/chromedp/chromedp"
)

// each evaluates a JavaScript expression for each element e that a CSS selector matches.
func (b *browser) each(selector, expression string) []string {
	b.t.Helper()
	script := fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => String(%s))`, selector, expression)
	values, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](script))
	if err != nil {
		b.t.Fatal(err)
	}
	return values
}

// follow clicks links and buttons in turn.
func (b *browser) follow(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		if !slices.Contains(b.each("a, button", "e.textContent.trim()"), text) {
			b.t.Fatalf("no link or button %q on the page:\n%s", text, b.pageText())
		}
		b.click(text)
	}
}

// confirm submits an operation, and again if its effects have changed: nodes report key usage in the background.
func (b *browser) confirm(button string) {
	b.t.Helper()
	until(b.t, "stable effects", func() bool {
		b.follow(button)
		return !strings.Contains(b.pageText(), "The effects of this operation have changed")
	})
}

// forbidText fails the test if the page has one of the texts.
func (b *browser) forbidText(texts ...string) {
	b.t.Helper()
	page := b.pageText()
	for _, text := range texts {
		if strings.Contains(page, text) {
			b.t.Errorf("%q is on the page:\n%s", text, page)
		}
	}
}

// visibleFields returns the names of the form fields that the user sees without expanding anything.
func (b *browser) visibleFields() []string {
	b.t.Helper()
	names := b.each("main :is(input, select, textarea)", `e.checkVisibility() ? e.name : ""`)
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// pick types part of a name into a picker, and takes the suggestion once it is the only one.
func (b *browser) pick(field, part, name string) {
	b.t.Helper()
	b.do("type "+part, chromedp.SendKeys(chromedp.CSS(fmt.Sprintf("main [name=%q][list]", field)), part))
	until(b.t, "the suggestion "+name, func() bool { return slices.Equal(b.each("#l-"+field+" option", "e.value"), []string{name}) })
	b.fillIn(field, name)
}

// codeBlock returns the text of the code block whose label starts with the given text.
func (b *browser) codeBlock(label string) string {
	b.t.Helper()
	i := slices.IndexFunc(b.each(".code figcaption", "e.textContent"), func(s string) bool { return strings.HasPrefix(s, label) })
	if i < 0 {
		b.t.Fatalf("no code block %q", label)
	}
	return b.each(".code pre", "e.textContent")[i]
}

// downloads returns the files that the page offers, by name.
func (b *browser) downloads() map[string][]byte {
	b.t.Helper()
	files := map[string][]byte{}
	for _, link := range b.each("a[download]", "e.download + e.href") {
		name, encoded, _ := strings.Cut(link, "data:application/octet-stream;base64,")
		content, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			b.t.Fatal(err)
		}
		files[name] = content
	}
	return files
}
