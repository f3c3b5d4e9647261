package console

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/console/manual"
)

func TestManualSearchRanksSections(t *testing.T) {
	pages := [][]indexedSection{
		indexManualPage("apart.md", []byte("# A\n\n## One\n\nfull\n\n## Two\n\ndisk\n")),
		indexManualPage("words.md", []byte("# B\n\n## One\n\n```sh\n# the disk is full\n```\n")),
		indexManualPage("phrase.md", []byte("# C\n\ndisk, full\n\n## One\n\nA full\ndisk.\n")),
		indexManualPage("heading.md", []byte("# D\n\nfull disk\n\n## Disk full\n")),
		indexManualPage("title.md", []byte("# Full disks\n\n## Full disk\n")),
	}

	for query, want := range map[string]string{
		"Full  disk": "title heading#disk-full phrase#one words#one",
		"apart":      "apart",
		"empty disk": "",

		strings.Repeat("disk ", maxSearchWords+1): "",
	} {
		var got []string
		for _, result := range searchManual(pages, query) {
			got = append(got, strings.TrimPrefix(result.URL, manual.Path))
		}

		if strings.Join(got, " ") != want {
			t.Errorf("%q finds %q, want %q", query, got, want)
		}
	}
}

func TestManualSearchAnswersQuestions(t *testing.T) {
	for question, want := range map[string]string{
		"how do I rotate a key?":                 "operate/key-rotation",
		"Rotating keys":                          "operate/key-rotation",
		"how can I rotate my grandmother's keys": "operate/key-rotation",
		"two-factor":                             "operate/sso",
		"two factor authentication":              "operate/sso",
		"Is there 2FA?":                          "operate/sso",
		"what is a backup?":                      "operate/backups",
	} {
		results := searchManual(manualIndex(), question)
		shown := results[:min(len(results), maxSearchResults)]

		if !slices.ContainsFunc(shown, func(c cell) bool { return strings.HasPrefix(c.URL, manual.Path+want) }) {
			t.Errorf("%q finds %v, want %s", question, shown, want)
		}
	}
}

func TestManualSearchNeedsNoSessionOrAPI(t *testing.T) {
	c := manualConsole(t)

	for query, want := range map[string]string{
		"hc-vault-transit": `href="/console/manual/develop/vault#sops"`,
		`"><unknown>`:      "No results.",
	} {
		body := getAnonymously(c, manual.Path+"?q="+url.QueryEscape(query)).Body.String()
		if !strings.Contains(body, want) || strings.Contains(body, "<unknown>") {
			t.Errorf("%q: want %s and an escaped query in %s", query, want, body)
		}
	}
}

func TestManualSearchIsBounded(t *testing.T) {
	c := manualConsole(t)

	long := manual.Path + "?q=" + strings.Repeat("a", maxManualQueryBytes+1)
	if got := getAnonymously(c, long).Code; got != http.StatusBadRequest {
		t.Errorf("a long query got status %d, want 400", got)
	}

	c.manualSearchSlot <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	r := httptest.NewRequestWithContext(ctx, http.MethodGet, manual.Path, http.NoBody)
	if _, err := c.manualSearchPage(r, "disk"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a second search to wait until it is canceled", err)
	}
}
