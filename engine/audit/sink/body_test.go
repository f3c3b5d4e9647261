package sink

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testenv"
)

func TestBodies(t *testing.T) {
	lines := sampleLines(t)
	batch := []record{{sequence: 1, line: []byte(lines[0])}, {sequence: 2, line: []byte(lines[1])}}
	quoted := func(line string) string {
		b, err := json.Marshal(line)
		check(t, err)
		return string(b)
	}
	id := func(n int) string { // the first digits of the record's hash make it that of this record
		return fmt.Sprintf("node-1-%d-%s", n, regexp.MustCompile(`"hash":"(.{16})`).FindStringSubmatch(lines[n-1])[1])
	}
	for body, want := range map[Body]string{
		Lines:         lines[0] + "\n" + lines[1] + "\n",
		Elasticsearch: `{"create":{"_id":"` + id(1) + `"}}` + "\n" + lines[0] + "\n" + `{"create":{"_id":"` + id(2) + `"}}` + "\n" + lines[1] + "\n",
		Splunk: `{"host":"node-1","source":"cryptoserve","time":1767355200.250000,"event":` + lines[0] + "}\n" +
			`{"host":"node-1","source":"cryptoserve","time":1767355200.250000,"event":` + lines[1] + "}\n",
		Loki: `{"streams":[{"stream":{"service_name":"cryptoserve","node":"node-1","started":"2026-01-02T03:04:05Z"},"values":[["1767355200250000001",` +
			quoted(lines[0]) + `],["1767355200250000001",` + quoted(lines[1]) + `]]}]}`,
	} {
		e := encoder{node: "node-1", started: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)}
		if got := string(bodies[body].add(nil, &e, batch)); got != want {
			t.Errorf("%s:\n%s, want\n%s", bodies[body].name, got, want)
		}
	}
}

// By default, Elasticsearch maps a field as a date if its first value is one, and then rejects any other text in it.
func TestBulkValuesAreNeverDates(t *testing.T) {
	r := audit.Record{Action: "application.change", Result: audit.Success}
	dates := []string{"2026-12-24T18:00:00.5Z", "2026-12-24", "2026-12", "2026/12/24 18:00:00"}
	for _, date := range dates {
		r.Changes = append(r.Changes, audit.Change{Object: "application", ID: "app_1", Field: "f", Old: date, New: date})
	}
	const quotesAMember = `"new":"2026-12`
	r.Changes[0].Name = quotesAMember
	l := newLog(t)
	_, err := l.Append(&r)
	check(t, err)
	var batch []record
	for _, line := range linesOf(t, l) {
		batch = append(batch, record{line: []byte(line)})
	}
	for _, format := range []Format{ECS, OCSF} {
		body := string(addBulk(nil, &encoder{format: format}, batch))
		for _, date := range dates {
			if strings.Contains(body, `:"`+date+`"`) || !strings.Contains(body, `"old":" `+date+`","new":" `+date+`"`) {
				t.Errorf("%s is missing or looks like a date: %s", date, body)
			}
		}
		if !strings.Contains(body, strconv.Quote(quotesAMember)) {
			t.Errorf("the name was altered: %s", body)
		}
	}
}

// A placeholder or a modified record gets a different document ID than the original, so that the collector does not
// drop either as a duplicate.
func TestOtherDocumentsHaveOtherIDs(t *testing.T) {
	line := []byte(sampleLines(t)[0])
	ids := map[string]bool{}
	for _, r := range []record{{line: line}, {line: line, rejected: "no"}, {line: line, tampered: "somehow"}} {
		first, _, _ := strings.Cut(string(addBulk(nil, &encoder{node: "node-1"}, []record{r})), "\n")
		ids[first] = true
	}
	if len(ids) != 3 {
		t.Errorf("the ids are %v", ids)
	}
}

func TestResponses(t *testing.T) {
	created, there := `{"create":{"status":201}}`, `{"create":{"status":409,"error":{"type":"version_conflict_engine_exception"}}}`
	busy, rejected := `{"create":{"status":429,"error":{"type":"rejected"}}}`, `{"create":{"status":400,"error":{"type":"mapper_parsing_exception","reason":"failed to parse [x]"}}}`
	blocked := `{"create":{"status":403,"error":{"type":"cluster_block_exception"}}}`
	bulk := func(errors bool, items ...string) string {
		return fmt.Sprintf(`{"took":1,"errors":%v,"items":[%s]}`, errors, strings.Join(items, ","))
	}
	for _, tt := range []struct {
		body     Body
		response string
		taken    int
		want     string // in the error
		rejected bool
	}{
		{Elasticsearch, bulk(false, created, created, created), 3, "", false},
		{Elasticsearch, bulk(true, created, there, created), 3, "", false},
		{Elasticsearch, bulk(true, created, busy, created), 1, "429", false},
		{Elasticsearch, bulk(true, blocked, blocked, blocked), 0, "cluster_block", false},
		{Elasticsearch, bulk(true, created, there, rejected), 2, "mapper_parsing_exception", true},
		{Elasticsearch, bulk(false, created, created), 0, "2 results", true},
		{Elasticsearch, bulk(false, created, created, created)[:40], 0, "bulk API response", false},
		{Elasticsearch, `{"status":"ok"}`, 0, "bulk API response", false},
		{Elasticsearch, `<html>`, 0, "bulk API response", false},
		{Splunk, `{"text":"Success","code":0}`, 3, "", false},
		{Splunk, `{"text":"Success","code":0,"ackId":7}`, 3, "", false},
		{Splunk, `{"text":"queue nearly full","code":24}`, 3, "", false},
		{Splunk, `{"text":"ACK channels nearly full","code":25}`, 3, "", false},
		{Splunk, `{"text":"HEC is healthy","code":17}`, 0, "Splunk HTTP Event Collector", false},
		{Splunk, `{"text":"Server is busy","code":9}`, 0, "Splunk HTTP Event Collector", false},
		{Splunk, `{}`, 0, "Splunk HTTP Event Collector", false},
		{Splunk, `<html>`, 0, "Splunk HTTP Event Collector", false},
		{Loki, "", 3, "", false},
		{Loki, `<html>`, 0, "Loki response", false},
	} {
		n, err := bodies[tt.body].taken([]byte(tt.response), 3)
		if n != tt.taken || (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %d, %v, want %d records accepted and error text %q", tt.response, n, err, tt.taken, tt.want)
		}
		if _, isRefused := errors.AsType[rejectedError](err); isRefused != tt.rejected {
			t.Errorf("%s: got %T, want rejectedError = %v", tt.response, err, tt.rejected)
		}
	}
}

// TestBulkWithFailedItems simulates Elasticsearch, whose compressed 200 responses report permanent rejections,
// temporary overload, and duplicates per item. Each record must be stored once.
func TestBulkWithFailedItems(t *testing.T) {
	testenv.Slow(t)
	var mu sync.Mutex
	documents, calls := map[string]string{}, 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		calls++
		var items []string
		lines := bufio.NewScanner(r.Body)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			var action struct {
				Create struct {
					ID string `json:"_id"`
				}
			}
			check(t, json.Unmarshal(lines.Bytes(), &action))
			lines.Scan()
			status := http.StatusCreated
			switch id := action.Create.ID; {
			case strings.Contains(lines.Text(), `"seq":90,`):
				status = http.StatusBadRequest
			case (len(items)+calls)%37 == 0:
				status = http.StatusTooManyRequests
			case documents[id] != "":
				status = http.StatusConflict
			default:
				documents[id] = lines.Text()
			}
			items = append(items, fmt.Sprintf(`{"create":{"status":%d}}`, status))
		}
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		defer func() { _ = z.Close() }()
		_, _ = fmt.Fprintf(z, `{"errors":%v,"items":[%s]}`, slices.ContainsFunc(items, func(i string) bool { return !strings.Contains(i, "201") }), strings.Join(items, ","))
	}))
	defer server.Close()
	l := newLog(t)
	last := appendRecords(t, l, 200)
	s, _ := run(t, config(l, t.TempDir(), &HTTPS{URL: server.URL, Body: Elasticsearch}))
	for s.Needs(last) {
		time.Sleep(time.Millisecond)
	}
	mu.Lock()
	defer mu.Unlock()
	if rejected := s.Status().Rejected; rejected != (Gap{1, 90, 90}) || len(documents) != 200 {
		t.Errorf("refused %+v; the collector has %d documents", rejected, len(documents))
	}
}

// TestTokenExpires uses a collector that redirects and then requires a new token. The token must not leak to the
// redirect target, and delivery resumes once the token file is updated.
func TestTokenExpires(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the records went where a redirection led") }))
	defer elsewhere.Close()
	c := &taken{t: t, times: map[uint64]int{}}
	var mu sync.Mutex
	redirects, token := true, "old"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if redirects {
			http.Redirect(w, r, elsewhere.URL, http.StatusTemporaryRedirect)
			return
		}
		if r.Header.Get("Authorization") != "Splunk new" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		body, _ := io.ReadAll(r.Body)
		for line := range strings.Lines(string(body)) {
			_, event, _ := strings.Cut(line, `"event":`)
			c.record(strings.TrimSuffix(event, "}\n"))
		}
		_, _ = io.WriteString(w, `{"text":"Success","code":0}`)
	}))
	defer server.Close()
	l := newLog(t)
	last := appendRecords(t, l, 20)
	var body lockedBuffer
	config := config(l, t.TempDir(), &HTTPS{URL: server.URL, Body: Splunk, Scheme: "Splunk", Token: func() (sensitive.Bytes, error) {
		mu.Lock()
		defer mu.Unlock()
		return sensitive.New([]byte(token)), nil
	}})
	config.Logger = slog.New(slog.NewTextHandler(&body, nil))
	s, _ := run(t, config)
	for !strings.Contains(body.String(), "redirect target") {
		time.Sleep(time.Millisecond)
	}
	mu.Lock()
	redirects = false
	mu.Unlock()
	if !s.Needs(last) {
		t.Fatal("it counts as delivered")
	}
	mu.Lock()
	token = "new"
	mu.Unlock()
	for !c.all(last) || s.Needs(last) {
		time.Sleep(time.Millisecond)
	}
}
