package console

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The page must also work while the API fails.
func TestSignInPageShowsOnlyFixedReasons(t *testing.T) {
	c, err := New(http.NotFoundHandler(), Site{}, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	open := func(query string) string {
		w := httptest.NewRecorder()
		c.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, signInPath+"?"+query, nil))
		return w.Body.String()
	}
	const id = "0123456789abcdef-7"
	for reason, texts := range signInFailures {
		if got := open("failed=" + reason + "&request_id=" + id); !strings.Contains(got, texts[0]) || !strings.Contains(got, id) {
			t.Errorf("%s: %s", reason, got)
		}
	}
	for _, query := range []string{"failed=call-us", "failed=canceled&request_id=call-us"} {
		if got := open(query); strings.Contains(got, ": call-us") || strings.Contains(got, ">call-us") {
			t.Errorf("%s is displayed: %s", query, got)
		}
	}
}
