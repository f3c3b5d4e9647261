package console

import (
	"html"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/manual"
	"cryptoserve/appliance/console/settingsform"
	"cryptoserve/appliance/docs"
	"cryptoserve/tools/dev/testenv"
)

func init() { Manual = docs.Files }

func getAnonymously(h http.Handler, target string) *httptest.ResponseRecorder {
	out := httptest.NewRecorder()
	h.ServeHTTP(out, httptest.NewRequest(http.MethodGet, target, http.NoBody))
	return out
}

// manualConsole returns a console whose API must not be called.
func manualConsole(t *testing.T) *Console {
	t.Helper()
	return visitWith(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("called %s", r.URL) }, "/").console
}

// manualChecker returns a function that fails the test unless a URL leads to an existing file and section.
func manualChecker(t *testing.T, c *Console) func(from, target string) {
	bodies := map[string]string{}
	return func(from, target string) {
		t.Helper()
		file, anchor, _ := strings.Cut(target, "#")
		if _, seen := bodies[file]; !seen {
			out := getAnonymously(c, file)
			if bodies[file] = out.Body.String(); out.Code != http.StatusOK {
				t.Errorf("%s links to %s, which has status %d", from, target, out.Code)
			}
		}
		if anchor != "" && !strings.Contains(bodies[file], ` id="`+anchor+`"`) {
			t.Errorf("%s links to the missing section %s", from, target)
		}
	}
}

func TestManualPages(t *testing.T) {
	testenv.Convention(t)
	c := manualConsole(t)
	check := manualChecker(t, c)
	names, _ := fs.Glob(Manual, "*/*.md")
	if len(names) < 90 {
		t.Fatalf("found only %d pages", len(names))
	}
	targets, headings := regexp.MustCompile(` (?:href|src)="([^"]*)"`), regexp.MustCompile(`<h(\d) id="([^"]*)"`)
	for _, name := range append(names, "README.md") {
		source, _ := fs.ReadFile(Manual, name)
		body := getAnonymously(c, manual.URL(name)).Body.String()
		_, article, _ := strings.Cut(body, "<article")
		if !strings.HasPrefix(string(source), "# ") || strings.Count(body, "<h1") != 1 || article == "" {
			t.Errorf("%s must start with its only title", name)
		}
		if strings.Count(article, "raw HTML omitted") > 2*strings.Count(string(source), "<!--") ||
			strings.Contains(article, `alt=""`) {
			t.Errorf("%s has raw HTML or an image without a description", name)
		}
		if strings.Contains(article, "```") {
			t.Errorf("%s has a code fence that is shown as text; check its indentation", name)
		}
		level, ids := byte('1'), map[string]bool{"main": true}
		for _, m := range headings.FindAllStringSubmatch(article, -1) {
			if m[1][0] > level+1 || ids[m[2]] {
				t.Errorf("%s: heading %s skips a level or repeats an ID", name, m[2])
			}
			level, ids[m[2]] = m[1][0], true
		}
		for _, m := range targets.FindAllStringSubmatch(article, -1) {
			switch target, _ := url.PathUnescape(html.UnescapeString(m[1])); {
			case strings.HasPrefix(target, "#"):
				check(name, manual.URL(name)+target)
			case !strings.HasPrefix(target, "https://"):
				check(name, target)
			}
		}
	}
}

func TestLinksToTheManual(t *testing.T) {
	check := manualChecker(t, manualConsole(t))
	for _, op := range allOperations {
		check(op.name, commandHelp(op.command))
	}
	for _, p := range procedures {
		check(p.path, procedureHelp(p.path))
	}
	for command, guide := range commandGuides {
		check(command, manual.URL(guide))
	}
	for _, g := range settingsform.Groups {
		check(g.Name, manual.URL(g.Manual))
	}
	for _, f := range settingsform.All() {
		check(f.Key(), manual.URL(f.Manual))
	}
	reference, _ := fs.ReadFile(Manual, findingsReference)
	_, noticeTable, _ := strings.Cut(string(reference), "## Urgency: notice")
	row := regexp.MustCompile("(?m)^\\| \\[?`([a-z-]+)`")
	rows := row.FindAllStringSubmatch(string(reference), -1)
	notices := 0
	for _, m := range rows {
		help := findingHelp(m[1])
		check(m[1], help.URL)
		isNotice := strings.Contains(noticeTable, "\n"+m[0])
		if !isNotice && !strings.Contains(help.URL, "/runbooks/alerts#") {
			t.Errorf("%s links to %s, want its runbook", m[1], help.URL)
		}
		if noticeGuides[m[1]] != "" {
			notices++
		}
	}
	if len(rows) < 70 || notices != len(noticeGuides) {
		t.Errorf("found %d findings, and %d of the %d in noticeGuides", len(rows), notices, len(noticeGuides))
	}
}

func TestLinkedCommandsExist(t *testing.T) {
	commands := indexedCommands(t)

	for command := range commandGuides {
		if !commands["cryptoserve "+command] {
			t.Errorf("commandGuides has the unknown command %q", command)
		}
	}
}

func TestManualNeedsNoSessionOrAPI(t *testing.T) {
	sealed, err := NewSealed(nil, wire.Reason{Code: "sealed"}, false, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []http.Handler{manualConsole(t), sealed} {
		for name, want := range map[string]string{
			"": "text/html", "/": "text/html", "/runbooks/": "text/html", "/images/nodes.png": "image/png",
			"/start/first-run.example.yaml": "text/plain", "/internals/cluster": "", "/docs.go": "", "/operate": "",
		} {
			out := getAnonymously(c, "/console/manual"+name)
			served := out.Code == http.StatusOK && strings.HasPrefix(out.Header().Get("Content-Type"), want)
			if want == "" && out.Code != http.StatusNotFound || want != "" && !served {
				t.Errorf("%q: got %d, %v, want %q", name, out.Code, out.Header(), want)
			}
		}
	}
	if body := getAnonymously(sealed, "/console/").Body.String(); !strings.Contains(body, findingHelp("sealed").URL) {
		t.Errorf("the sealed page does not link to its runbook: %s", body)
	}
}

func TestManualMarkup(t *testing.T) {
	const source = "# Title\n\n## A `b.c`, d\n\n## A b.c, d\n\n<script>x</script>\n\n| N |\n|--:|\n| 1 |\n\n" +
		"[the *ADR*](../internals/x.md#y) [index](README.md#z) [bad](javascript:x)\n\n" +
		"1. Run:\n\n   ```sh\n   a <pre>\n     b\n   ```\n\n2. Check.\n"
	got, err := manual.Render(fstest.MapFS{"a/README.md": {Data: []byte(source)}}, "a/README.md")
	if err != nil || regexp.MustCompile(`<script|style=|javascript:|Title`).MatchString(string(got)) {
		t.Errorf("got %s, %v", got, err)
	}
	for _, want := range []string{
		`id="a-bc-d"`, `id="a-bc-d-1"`, `<td data-label="N">`, `href="/console/manual/a/#z"`,
		`<pre tabindex="0"><code class="language-sh">` + "a &lt;pre&gt;\n  b\n</code></pre>\n</li>\n<li>",
		"<p>the <em>ADR</em> (/usr/share/doc/cryptoserve/manual/internals/x.md",
	} {
		if !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}
