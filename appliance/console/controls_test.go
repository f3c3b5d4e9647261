package console

import (
	"html"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func renderedHTML(v *request, p *page) string {
	out := httptest.NewRecorder()
	v.w = out
	v.console.render(v, http.StatusOK, p)
	return out.Body.String()
}

func TestUserTextStaysText(t *testing.T) {
	const hidden = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069\u2028\u2029\u200b\ufeff\x1b\u0085"
	const persian = "می\u200cخواهم"
	const s = `<input value="` + hidden + `"><b>` + persian
	v := visitWith(t, nil, "/")
	v.user.User.Name, v.user.Tenant = s, s
	got := renderedHTML(v, &page{
		Title: s, Lead: s, Parent: &link{Text: s, URL: "/" + s}, Alert: &alert{Lines: []string{s}}, Tiles: []tile{{Value: s}},
		Sections: []section{{
			Title: s, Facts: []fact{{s, mono(s)}}, Code: &code{Text: s},
			Table: &table{Columns: []string{s}, Rows: [][]cell{{{Text: s, Note: s}}}},
			Form:  &formSpec{Fields: []field{{Label: s, Help: s, Kind: selectField, Choices: []choice{{Label: s}}}}},
		}},
	})
	if strings.ContainsAny(got, hidden) || strings.Contains(got, "<b>") || !strings.Contains(got, "[U+202E]") || !strings.Contains(got, persian) {
		t.Errorf("got %+q, want hidden characters and HTML escaped, a [U+202E] marker and the Persian text intact", got)
	}
}

func TestFormValuesKeepControlCharacters(t *testing.T) {
	const s = "a\u202eb"
	for _, f := range []field{
		{Kind: textField, Value: s}, {Kind: textareaField, Value: s},
		{Kind: selectField, Choices: choices(nil, s)}, {Kind: multiSelectField, Choices: choices(nil, s)},
	} {
		got := renderedHTML(visitWith(t, nil, "/"), &page{Sections: []section{{Form: &formSpec{Fields: []field{f}}}}})
		if strings.Count(got, s) != 1 || strings.Count(html.UnescapeString(got), "a[U+202E]b") != 1 {
			t.Errorf("%s: want the value once exact and once revealed: %+q", f.Kind, got)
		}
	}
}
