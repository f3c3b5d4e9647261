package console

import (
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"cryptoserve/appliance/console/manual"
	"cryptoserve/tools/dev/testenv"
)

func TestManualChaptersFollowTheIndex(t *testing.T) {
	testenv.Convention(t)
	files := fstest.MapFS{
		"README.md": {Data: []byte("# Manual\n\n[x](a/one.md)\n\n## First\n\n[x](b/README.md) [x](b/three.md)\n\n" +
			"## Second\n\n| Page |\n|---|\n| [x](a/one.md#part) |\n\n## Empty\n\n[x](missing.md) [x](a/image.png)\n")},
		"a/image.png": {},
		"a/one.md":    {Data: []byte("# One\n")},
		"b/README.md": {Data: []byte("# B\n\n[x](../a/one.md) [x](two.md) [x](three.md) [x](README.md)\n")},
		"b/two.md":    {Data: []byte("# Two\n")},
		"b/three.md":  {Data: []byte("# Three\n")},
	}

	const want = "[{First [{B b/README.md} {Two b/two.md} {Three b/three.md}]} {Second [{One a/one.md}]}]"
	if got := fmt.Sprint(manual.Chapters(files)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestManualNavigationCoversEveryPage(t *testing.T) {
	testenv.Convention(t)
	c := manualConsole(t)
	headings := regexp.MustCompile(`<h\d id="([^"]*)"`)
	names, _ := fs.Glob(Manual, "*/*.md")

	for _, name := range names {
		navigation, article, _ := strings.Cut(getAnonymously(c, manual.URL(name)).Body.String(), "<article")
		_, chapter, _ := strings.Cut(navigation, "<details open>")
		chapter, _, _ = strings.Cut(chapter, "</details>")

		marked := strings.Contains(chapter, `href="`+manual.URL(name)+`" aria-current="page"`)
		if !marked || strings.Count(navigation, "aria-current") != 1 {
			t.Errorf("%s is not the one current page of the open chapter; link to it under a heading of the index", name)
		}

		for _, m := range headings.FindAllStringSubmatch(article, -1) {
			if !strings.Contains(navigation, `href="#`+m[1]+`"`) {
				t.Errorf("the contents of %s lack %s", name, m[1])
			}
		}
	}
}
