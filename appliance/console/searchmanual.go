package console

import (
	"io/fs"
	"slices"
	"strings"
	"sync"

	"cryptoserve/appliance/console/manual"
)

// indexedPage is a page of the manual, prepared for searching.
type indexedPage struct {
	name, title string
	body        string // in lowercase
	headings    []manual.Heading
}

var manualIndex = sync.OnceValue(func() (pages []indexedPage) {
	names, _ := fs.Glob(Manual, "*/*.md") // the pattern is valid
	for _, name := range names {
		source, _ := fs.ReadFile(Manual, name) // embedded
		pages = append(pages, indexedPage{name, manual.Title(source), strings.ToLower(string(source)), manual.Headings(source)})
	}
	return pages
})

// searchManual returns one link per matching page. Matches in titles come first, then those in headings.
func searchManual(wanted string) []cell {
	wanted = strings.ToLower(wanted)
	matches := func(s string) bool { return strings.Contains(strings.ToLower(s), wanted) }
	var titles, headings, bodies []cell
	for _, p := range manualIndex() {
		c := cell{Text: p.title, URL: manual.URL(p.name), Note: p.name}
		switch i := slices.IndexFunc(p.headings, func(h manual.Heading) bool { return matches(h.Text) }); {
		case matches(p.title), matches(p.name):
			titles = append(titles, c)
		case i >= 0:
			c.Text += ": " + p.headings[i].Text
			c.URL += "#" + p.headings[i].Anchor
			headings = append(headings, c)
		case strings.Contains(p.body, wanted):
			bodies = append(bodies, c)
		}
	}
	return slices.Concat(titles, headings, bodies)
}
