package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/access/rbac"
)

var (
	filterForms  = regexp.MustCompile(`(?s)<form[^>]* class="(?:filter|form query).*?</form>`)
	filterInputs = regexp.MustCompile(`<(?:input|select)[^>]* name="(\w+)"`)
)

// filterProbe returns a page and the API requests that it caused.
type filterProbe func(target string) (text string, calls []string)

func newFilterProbe(t *testing.T) filterProbe {
	t.Helper()
	s := newProcedureSite(t)

	var mu sync.Mutex
	var calls []string
	api := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		calls = append(calls, r.URL.String()+string(body))
		mu.Unlock()
		s.serveAPI(w, r)
	}
	c := visitWith(t, api, "/", rbac.All()...).console

	return func(target string) (string, []string) {
		calls = nil
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, http.NoBody)
		r.AddCookie(&http.Cookie{Name: sessionCookie, Value: "token"})

		w := httptest.NewRecorder()
		c.ServeHTTP(w, r)
		return w.Body.String(), calls
	}
}

// TestEveryFilterFieldReachesTheAPI sets each field of each filter, and expects a request that the unfiltered page lacks.
func TestEveryFilterFieldReachesTheAPI(t *testing.T) {
	open := newFilterProbe(t)
	samples := map[string]string{"range": "1h", "result": "denied", "month": "2020-01"}

	checked := 0
	for _, view := range views() {
		page := basePath + "/" + regexp.MustCompile(`\{.*?\}`).ReplaceAllString(view.path, "x")
		isProcedure := strings.HasPrefix(page, proceduresPath) // its form starts a check, and filters nothing
		if view.permission == "" || isProcedure {
			continue
		}

		text, unfiltered := open(page)
		isNew := func(call string) bool { return !slices.Contains(unfiltered, call) }
		for _, input := range filterInputs.FindAllStringSubmatch(strings.Join(filterForms.FindAllString(text, -1), ""), -1) {
			name := input[1]
			value, ok := samples[name]
			if !ok {
				value = "sample"
			}

			checked++
			if _, calls := open(page + "?" + url.Values{name: {value}}.Encode()); !slices.ContainsFunc(calls, isNew) {
				t.Errorf("%s ignores its filter field %s", page, name)
			}
		}
	}

	if checked < 30 {
		t.Errorf("found only %d filter fields", checked)
	}
}
