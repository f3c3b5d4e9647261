package server_test

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"encoding/json/jsontext"
	"encoding/json/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"cryptoserve/api/server"
	"cryptoserve/tools/dev/testenv"
)

const batchPath = "/api/v1/crypto/batch/"

// bodyField is a possibly nested field of a valid request body.
type bodyField struct {
	place  string // the field path used in errors
	schema *jsonschema.Schema
	// with returns the body with the field's name and value replaced by the given text.
	with func(instead string) string
	name string
	is   jsontext.Value
}

// bodyFieldsOf returns the fields of an object, recursively.
func bodyFieldsOf(tb testing.TB, s *jsonschema.Schema, place string, object jsontext.Value,
	whole func(string) string) []bodyField {
	tb.Helper()
	for s.Ref != nil {
		s = s.Ref
	}
	var fields map[string]jsontext.Value
	if err := json.Unmarshal(object, &fields); err != nil {
		tb.Fatal(err)
	}
	var list []bodyField
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		with := func(instead string) string {
			parts := []string{}
			for _, other := range slices.Sorted(maps.Keys(fields)) {
				if other != name {
					parts = append(parts, fmt.Sprintf("%q:%s", other, fields[other]))
				}
			}
			if instead != "" {
				parts = append(parts, instead)
			}
			return whole("{" + strings.Join(parts, ",") + "}")
		}
		value, of := fields[name], s.Properties[name]
		if of == nil {
			tb.Fatalf("%s%s is not in the document", place, name)
		}
		list = append(list, bodyField{place + name, of, with, name, value})
		for of.Ref != nil {
			of = of.Ref
		}
		if value.Kind() == '{' && len(of.Properties) > 0 { // the use case validates a free-form object
			inner := func(text string) string { return with(fmt.Sprintf("%q:%s", name, text)) }
			list = append(list, bodyFieldsOf(tb, of, place+name+".", value, inner)...)
		}
		var elements []jsontext.Value
		if value.Kind() == '[' {
			if err := json.Unmarshal(value, &elements); err != nil {
				tb.Fatal(err)
			}
		}
		if len(elements) > 0 && elements[0].Kind() == '{' {
			inner := func(text string) string { return with(fmt.Sprintf("%q:[%s,%s]", name, elements[0], text)) }
			list = append(list, bodyFieldsOf(tb, of.Items2020, place+name+"[1].", elements[0], inner)...)
		}
	}
	return list
}

func (m *bodyField) binary() bool {
	s := m.schema
	for s.Ref != nil {
		s = s.Ref
	}
	return s.ContentEncoding != nil
}

// wrong maps invalid JSON values for the field to the expected error text.
func (m *bodyField) wrong() map[string]string {
	list := map[string]string{}
	for _, other := range []string{`"s3cret"`, `7`, `true`, `{}`, `[]`} {
		kind := jsontext.Value(other).Kind()
		if kind != m.is.Kind() && (kind != 't' || m.is.Kind() != 'f') {
			list[other] = "must be "
		}
	}
	switch {
	case m.is.Kind() == '0' && strings.Contains(m.place, "budget.") && m.name != "seconds": // wider than the other integers
		list["1.0"], list["-1"], list["99999999999999999999"] = "an integer", "out of range", "out of range"
	case m.is.Kind() == '0':
		list["1.0"], list["1e2"], list["99999999999"], list["99999999999999999999"] = "an integer", "an integer", "out of range", "out of range"
		if m.name == "master" || m.name == "version" {
			list["-1"] = "out of range"
		}
	case m.binary():
		for _, text := range []string{"czNjcmV", "_-_-", "czNj cmV0", `czNj\r\ncmV0`, "cw==cw==", "c", "czNjcmV0="} {
			list[`"`+text+`"`] = "base64"
		}
	case m.name == "pem":
		list[`"`+strings.Repeat("s3cret", 30_000)+`"`] = "is longer than"
	case m.is.Kind() == '"' && m.name != "jws" && m.name != "jwks": // these have higher limits
		list[`"`+strings.Repeat("s3cret", 10_000)+`"`] = "is longer than"
	case m.is.Kind() == '[' && m.is[1:].Kind() == '0':
		list["[null]"], list[`["7"]`] = "must not be null", "must be "
	case m.is.Kind() == '[':
		list["[null]"], list["[7]"] = "must not be null", "must be "
	}
	return list
}

// TestBadBodiesOfEachRoute checks that every field of every route is parsed as strictly as those of encrypt.
func TestBadBodiesOfEachRoute(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var mu sync.Mutex // guards d
	d := loadDocument(t)
	forEachOperation(t, func(t *testing.T, id string, op operation) {
		if !strings.Contains(op.request, ` {"`) {
			return
		}
		if id != "encryptBatch" && id != "createApplication" { // one for each decoder
			testenv.Slow(t)
			testenv.Sequential(t)
		}
		f := newFixture(t)
		authenticate := op.setUp(f)
		method, path, good := f.parse(op.request)
		if op.extraFields != "" {
			good = good[:len(good)-1] + "," + f.expand(op.extraFields) + "}"
		}
		do := func(body string) response {
			f.Clock.Advance(time.Second / 10) // anonymous rejections are recorded at this rate
			return f.do(t, method, path, body, authenticate)
		}
		// parseOnly makes the engine fail as early as possible, so that only the API layer validates the body.
		parseOnly := func(body string) response {
			f.State.SetStale(true)
			defer f.State.SetStale(false)
			return do(body)
		}
		mu.Lock()
		schema, err := d.RequestSchema(method, path)
		optional := d.BodyMayBeAbsent(method, path)
		mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		refused := func(body, field, says string) {
			t.Helper()
			before := f.performed()
			a := do(body)
			p := a.problem(t)
			if a.StatusCode != http.StatusBadRequest || p.Code != "malformed-request" || f.performed() != before {
				t.Fatalf("%.200s: got %s: %s, want 400 malformed-request and no operation performed",
					body, a.Status, a.body)
			}
			switch {
			case field == "" && !strings.Contains(p.Detail, says):
				t.Errorf("%.200s: the detail is %q, want it to say %q", body, p.Detail, says)
			case field != "" && (len(p.Errors) == 0 || !strings.HasPrefix(p.Errors[0].Field, field) || !strings.Contains(p.Errors[0].Detail, says)):
				t.Errorf("%.200s: the errors are %+v, want that %s %s", body, p.Errors, field, says)
			}
			if bytes.Contains(a.body, []byte("s3cret")) || bytes.Contains(a.body, []byte("czNj")) {
				t.Errorf("the answer quotes a value: %s", a.body)
			}
			if r := f.Audit.Last(t); r.Code != "malformed-request" || r.RequestID != p.RequestID {
				t.Errorf("recorded %+v", r)
			}
		}
		for body, says := range map[string]string{
			" \n": "empty", "null": "must be a JSON object", `"s3cret"`: "must be a JSON object", "[" + good + "]": "must be a JSON object", "\ufeff" + good: "must be a JSON object",
			good[:len(good)-1]: "ends before", good + "{}": "trailing data", good[:len(good)-1] + ",}": "invalid JSON",
			`{"a":` + "\x01": "", "{'a':1}": "invalid JSON", `{"` + "\xff" + `":1}`: "invalid JSON", `{"a":"\ud800"}`: "",
		} {
			switch says {
			case "": // an unknown name is reported before its invalid value
				refused(body, "", "field")
			default:
				refused(body, "", says)
			}
		}
		if !optional {
			refused("", "", "empty")
		}
		refused(good[:len(good)-1]+`,"extra":"s3cret"}`, "extra", "not recognized")
		refused(good[:len(good)-1]+`,"`+strings.Repeat("é", 60)+`":1}`, strings.Repeat("é", 32)+"…", "not recognized")

		for _, m := range bodyFieldsOf(t, schema, "", jsontext.Value(good), func(s string) string { return s }) {
			plain := fmt.Sprintf("%q:%s", m.name, m.is)
			if a := parseOnly(m.with(plain)); a.StatusCode == http.StatusBadRequest {
				t.Errorf("%s: got %s: %s, want any status but 400", m.with(plain), a.Status, a.body)
			}
			refused(m.with(plain+","+plain), m.place, "more than once")
			refused(m.with(plain+fmt.Sprintf(`,"\u%04x%s":%s`, m.name[0], m.name[1:], m.is)), m.place, "more than once")
			upper := strings.ToUpper(m.name)
			refused(m.with(fmt.Sprintf("%q:%s", upper, m.is)), strings.TrimSuffix(m.place, m.name)+upper, "not recognized")
			// The server requires the same fields as the schema, and treats null as absent.
			without := m.with("")
			absent := parseOnly(without)
			if missing := reportsMissingField(absent); missing == validates(schema, without) {
				t.Errorf("without %s: %s: %s", m.place, absent.Status, absent.body)
			}
			null := m.with(fmt.Sprintf("%q:null", m.name))
			if reportsMissingField(absent) {
				refused(null, m.place, "")
			} else if a := parseOnly(null); a.StatusCode != absent.StatusCode {
				t.Errorf("%s: %s: %s, and %s without it", null, a.Status, a.body, absent.Status)
			}
			for text, says := range m.wrong() {
				body := m.with(fmt.Sprintf("%q:%s", m.name, text))
				refused(body, m.place, says)
				if says != "out of range" && text != "1e2" && text != "1.0" && validates(schema, body) {
					t.Errorf("the document takes %.200s", body)
				}
			}
		}
	})
}

// reportsMissingField reports whether the response is an error for a missing required field.
func reportsMissingField(a response) bool {
	return a.StatusCode == http.StatusBadRequest && strings.Contains(string(a.body), `"detail":"is required"`)
}

func validates(s *jsonschema.Schema, body string) bool {
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
	return err == nil && s.Validate(v) == nil
}

// TestEachRouteRejectsBadRequests sends each route an unexpected query, a wrong media type, an oversized body and no
// credential.
func TestEachRouteRejectsBadRequests(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	limits := map[int64]bool{}
	f := newFixture(t, func(c *server.Config) {
		c.Limits.CryptoBodyBytes, c.Limits.ImportBodyBytes, c.Limits.BodyBytes = 300<<10, 200<<10, 100<<10
	})
	withSigningGrant(f)
	names := strings.NewReplacer(":context", "user-pii", ":key", "invoices", ":import", "import_0123456789abcdef",
		":version", f.keyID, ":tenant", "acme", ":application", f.app.ID,
		":join", "join_1", ":member", "node_1", ":user", "user_1", ":session", "abcd000000000000", ":passkey", "passkey_1", ":invitation", "invitation_1", ":code", "BCDF-GHJK", ":provider", "corp")
	for _, r := range server.RouteTable() {
		if r.Action == "" {
			continue
		}
		path := names.Replace(r.Path)
		check := func(what string, status int, code, body string, edit ...func(*http.Request)) {
			t.Helper()
			before := f.performed()
			a := f.do(t, r.Method, path, body, edit...)
			f.Clock.Advance(time.Second / 10) // anonymous rejections are recorded at this rate
			if a.StatusCode != status || a.problem(t).Code != code || f.performed() != before {
				t.Errorf("%s %s: %s: got %s: %s, want %d %s and no operation performed",
					r.Method, path, what, a.Status, a.body, status, code)
			}
			got := f.Audit.Last(t)
			if got.Action != string(r.Action) || got.Code != a.problem(t).Code &&
				status != http.StatusUnsupportedMediaType {
				t.Errorf("%s %s: %s: recorded %+v", r.Method, path, what, got)
			}
			if want := strings.Contains(r.Path, ":"); want != (got.Resource != "") {
				t.Errorf("%s %s: %s: the record names %q", r.Method, path, what, got.Resource)
			}
		}
		body := ""
		if r.BodyBytes > 0 {
			body = "{}"
		}
		// An identity provider may add arbitrary query parameters to the callback.
		if r.Path != server.CallbackPath+":provider" {
			check("a query", 400, "malformed-request", body, func(q *http.Request) { q.URL.RawQuery = "a=b" })
		}
		if !r.Anonymous {
			check("no token", 401, "unauthenticated", body, func(q *http.Request) { q.Header.Del("Authorization") })
		}
		if r.BodyBytes == 0 {
			check("a body", 400, "malformed-request", "{}")
			continue
		}
		for _, mediaType := range []string{"text/plain", "application/xml", "application/json; charset=latin1", "multipart/form-data"} {
			check(mediaType, 415, "unsupported-media-type", "{}", func(q *http.Request) { q.Header.Set("Content-Type", mediaType) })
		}
		check("compressed", 415, "unsupported-media-type", "{}", func(q *http.Request) { q.Header.Set("Content-Encoding", "gzip") })
		most := map[int64]int{16 << 20: 300 << 10, 16<<20 + 16<<10: 316 << 10, 1 << 20: 200 << 10, 64 << 10: 100 << 10}[r.BodyBytes]
		limits[r.BodyBytes] = true
		check("too long", 413, "too-large", strings.Repeat(" ", most+1))
		check("just as long", 400, "malformed-request", strings.Repeat(" ", most))
	}
	if len(limits) != 4 {
		t.Errorf("the routes have the limits %v", limits)
	}
}
