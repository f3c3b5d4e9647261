package console

import (
	"sync"

	"cryptoserve/appliance/console/manual"
)

// manualNavigation surrounds a page of the manual.
type manualNavigation struct {
	AtIndex  bool
	Chapters []manualChapter
	Contents []manual.Section // the page's own sections
}

type manualChapter struct {
	Title string
	Links []menuLink
	Open  bool // holds the current page
}

var manualChapters = sync.OnceValue(func() []manual.Chapter { return manual.Chapters(Manual) })

// navigateManual returns the navigation for the page with the given file name and Markdown source.
func navigateManual(name string, source []byte) *manualNavigation {
	navigation := &manualNavigation{AtIndex: name == manual.Index, Contents: manual.Sections(source)[1:]}

	for _, chapter := range manualChapters() {
		shown := manualChapter{Title: chapter.Title}
		for _, entry := range chapter.Pages {
			current := entry.Name == name
			shown.Links = append(shown.Links, menuLink{Text: entry.Title, URL: manual.URL(entry.Name), Current: current})
			shown.Open = shown.Open || current
		}
		navigation.Chapters = append(navigation.Chapters, shown)
	}
	return navigation
}
