//go:build !race

package systemtest

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"fmt"
	"html"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/cluster"
)

// shownPage is the load time and size of one console page.
type shownPage struct {
	path  string
	took  time.Duration // the minimum of several attempts, to reduce noise
	bytes int           // compressed
}

// BenchmarkConsole opens every page and operation form on a node with 10,000 contexts and 100,000 applications. It
// reports the slowest page, the largest page including its assets, and the CPU time to refresh the overview page.
func BenchmarkConsole(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "large")
	dev(b, dir, "--audit", "relaxed").stop()
	withLog(b, dir, func(node *cluster.Node, tenant string) { fillState(b, node, tenant) })
	d := dev(b, dir, "--audit", "relaxed")
	transport := d.transport()
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	open := func(path string) string {
		r, err := http.NewRequestWithContext(b.Context(), http.MethodGet, d.url+path, http.NoBody)
		must(b, err)
		r.AddCookie(&http.Cookie{Name: "__Host-session", Value: d.file("owner.token")})
		answer, err := client.Do(r)
		must(b, err)
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		must(b, err)
		if answer.StatusCode != http.StatusOK {
			b.Errorf("%s: %s", path, answer.Status)
		}
		return string(text)
	}
	var pages []shownPage
	for b.Loop() {
		pages = openEvery(b, open)
	}
	files := 0
	for _, p := range pages {
		if strings.Contains(p.path, "/assets/") {
			files += p.bytes
		}
	}
	pages = slices.DeleteFunc(pages, func(p shownPage) bool { return strings.Contains(p.path, "/assets/") })
	largest := slices.MaxFunc(pages, func(x, y shownPage) int { return cmp.Compare(x.bytes, y.bytes) })
	b.Logf("%d pages; the largest is %s", len(pages), largest.path)
	b.ReportMetric(float64(largest.bytes+files)/1000, "largest-KB")

	// CPU time does not depend on other load on the host.
	processor := func(path string, times int) float64 {
		before := cpuTime(b, d.cmd.Process.Pid)
		for range times {
			open(path)
		}
		return (cpuTime(b, d.cmd.Process.Pid) - before).Seconds() * 1e3 / float64(times)
	}
	slices.SortFunc(pages, func(x, y shownPage) int { return cmp.Compare(y.took, x.took) })
	slowest := 0.0
	for _, p := range pages[:min(len(pages), 10)] {
		took := processor(p.path, 10)
		slowest = max(slowest, took)
		b.Logf("%5.0f ms of a processor, %5.1f ms to the answer: %s", took, float64(p.took.Microseconds())/1000, p.path)
	}
	b.ReportMetric(slowest, "slowest-processor-ms")
	b.ReportMetric(processor("/console/", 100), "refresh-processor-ms")
}

// openEvery follows the console's links and opens one page of each kind.
func openEvery(b *testing.B, open func(string) string) []shownPage {
	b.Helper()
	const tries = 3
	queue, seen := []string{"/console/", "/console/search?q=context-0", "/console/search?q=bench"}, map[string]bool{}
	var pages []shownPage
	for len(queue) > 0 {
		path := queue[0]
		queue = queue[1:]
		kind := kindOf(path)
		if seen[kind] {
			continue
		}
		seen[kind] = true
		p := shownPage{path: path, took: time.Hour}
		text := ""
		for range tries {
			begun := time.Now()
			text = open(path)
			p.took = min(p.took, time.Since(begun))
		}
		var small bytes.Buffer
		w := gzip.NewWriter(&small)
		_, err := io.WriteString(w, text)
		must(b, err)
		must(b, w.Close())
		p.bytes = small.Len()
		pages = append(pages, p)
		for _, link := range addresses.FindAllStringSubmatch(text, -1) {
			if to := html.UnescapeString(link[1]); strings.HasPrefix(to, "/console") {
				queue = append(queue, to)
			}
		}
	}
	return pages
}

// kindOf returns the same value for pages that differ only in the resource that they show.
func kindOf(path string) string {
	path, query, _ := strings.Cut(path, "?")
	parts := strings.Split(path, "/")
	if strings.Contains(path, "/assets/") || strings.HasSuffix(path, "/search") {
		return path + query
	}
	thing := 3 // /console/contexts/THING, /console/do/ACT/THING
	if len(parts) > 2 && parts[2] == "do" {
		thing++
	}
	name, _, _ := strings.Cut(query, "=")
	return strings.Join(parts[:min(len(parts), thing)], "/") + fmt.Sprint(len(parts) > thing) + name
}
