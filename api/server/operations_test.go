package server_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

// operation shows how to call an operation of the OpenAPI document successfully, starting from the seed.
//
// Requests have the form "METHOD PATH BODY", and the body is optional. They may contain variables: see expand.
type operation struct {
	prepare func(*fixture) // runs first
	setup   []string       // requests that must succeed before the operation
	request string         // has as many fields as the engine accepts together
	token   string         // replaces the default credential
	status  int            // 0 means 200

	// then lists follow-up requests that show the effect of the operation.
	then []string
	// significant lists body fields whose omission must change the response.
	significant []string
	// random lists response fields that differ between runs, in addition to randomFields.
	random []string
	// contains replaces the golden response for a body that depends on the build or on a large table.
	contains []string
	// extraFields are the fields of the body that cannot be combined with those in request, as JSON members.
	extraFields string
	// slow marks an operation that generates an RSA key, hashes a password, or waits.
	slow bool
}

// operations returns every operation of the document by its ID.
func operations() map[string]operation {
	all := map[string]operation{}
	for _, area := range []map[string]operation{
		dataOperations, keyUseOperations, computeOperations, systemOperations, contextOperations, keyOperations,
		importOperations, lifecycleOperations, policyOperations, applicationOperations, accountOperations,
		signInOperations, passkeyOperations, tenantOperations, settingsOperations, clusterOperations, backupOperations,
		incidentOperations, auditOperations, keyStoreOperations, secretOperations, workloadOperations, opaqueTokenOperations,
		kmipClientOperations, kmipObjectOperations, clusterSettingsOperations, signingObjectOperations,
	} {
		maps.Copy(all, area)
	}
	return all
}

// forEachOperation runs a parallel subtest for each operation.
func forEachOperation(t *testing.T, test func(t *testing.T, id string, op operation)) {
	t.Helper()
	for id, op := range operations() {
		t.Run(id, func(t *testing.T) {
			if op.slow {
				testenv.Slow(t)
			}
			t.Parallel()
			test(t, id, op)
		})
	}
}

var variable = regexp.MustCompile(`<([\w.-]+)>`)

// expand replaces each <name> with an ID of the seed or a value that a test has stored in f.vars, and each <.a.b> with
// that field of the newest response to f.run that had it.
func (f *fixture) expand(text string) string {
	f.tb.Helper()
	return variable.ReplaceAllStringFunc(text, func(name string) string {
		value, ok := f.vars[strings.Trim(name, "<>")]
		if !ok {
			f.tb.Fatalf("%s is not defined", name)
		}
		return value
	})
}

// parse returns the parts of a request.
func (f *fixture) parse(request string) (method, path, body string) {
	f.tb.Helper()
	method, rest, _ := strings.Cut(f.expand(request), " ")
	path, body, _ = strings.Cut(rest, " ")
	return method, path, body
}

// run sends a request and stores the fields of its response as variables.
func (f *fixture) run(request string, edit ...func(*http.Request)) response {
	f.tb.Helper()
	method, path, body := f.parse(request)
	a := f.do(f.tb, method, path, body, edit...)
	var fields any
	if a.StatusCode < http.StatusBadRequest && json.Unmarshal(a.body, &fields) == nil {
		f.store("", fields)
	}
	return a
}

func (f *fixture) store(name string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for field, v := range value {
			f.store(name+"."+field, v)
		}
	case string:
		f.vars[name] = value
	}
}

// mustRun runs requests that must succeed.
func (f *fixture) mustRun(requests ...string) {
	f.tb.Helper()
	for _, request := range requests {
		if a := f.run(request); a.StatusCode >= http.StatusBadRequest {
			f.tb.Fatalf("%s: got %s: %s, want a status below 400", request, a.Status, a.body)
		}
	}
}

// setUp prepares the fixture for the operation and returns a function that adds its credential to a request.
func (op *operation) setUp(f *fixture) (authenticate func(*http.Request)) {
	f.tb.Helper()
	if op.prepare != nil {
		op.prepare(f)
	}
	f.mustRun(op.setup...)
	if op.token == "" {
		return func(*http.Request) {}
	}
	return withToken(f.expand(op.token))
}

func TestEachOperationHasARequest(t *testing.T) {
	testenv.Convention(t)
	testenv.Sequential(t)
	t.Parallel()
	all := operations()
	for _, documented := range loadDocument(t).Operations() {
		prefix, _, _ := strings.Cut(documented.Path, "{")
		if !strings.HasPrefix(all[documented.ID].request, documented.Method+" "+prefix) {
			t.Errorf("%s has no request for %s %s; add one to a table that operations_test.go lists",
				documented.ID, documented.Method, documented.Path)
		}
		delete(all, documented.ID)
	}
	for id := range all {
		t.Errorf("%s is not in api/openapi.yaml; remove it from its table", id)
	}
}

const goldenFile = "testdata/operations.golden"

// TestOperations calls each operation and compares its response, audit records, peer RPCs and effect with the golden
// file, which 'make generate' rewrites.
func TestOperations(t *testing.T) {
	testenv.Generator(t)
	testenv.Slow(t)
	t.Parallel()
	text, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	golden, all := map[string]string{}, operations()
	for _, section := range strings.Split("\n"+string(text), "\n== ")[1:] {
		id, transcript, _ := strings.Cut(section, "\n")
		if _, ok := all[id]; ok {
			golden[id] = transcript
		}
	}
	if testenv.Generating() {
		t.Cleanup(func() { writeGolden(t, golden) })
	}
	forEachOperation(t, func(t *testing.T, id string, op operation) {
		got := op.transcript(newFixture(t))
		mu.Lock()
		defer mu.Unlock()
		if testenv.Generating() {
			golden[id] = got
		} else if got != golden[id] {
			t.Errorf("%s differs; if the change is intended, run 'make generate'. Got\n%s\nwant\n%s", goldenFile, got, golden[id])
		}
	})
}

func writeGolden(t *testing.T, golden map[string]string) {
	t.Helper()
	var sections []string
	for _, id := range slices.Sorted(maps.Keys(golden)) {
		sections = append(sections, "== "+id+"\n"+golden[id])
	}
	if err := os.WriteFile(goldenFile, []byte(strings.Join(sections, "\n")), 0o600); err != nil {
		t.Error(err)
	}
}

// transcript runs the operation and describes what happened.
func (op *operation) transcript(f *fixture) string {
	authenticate := op.setUp(f)
	method, path, body := f.parse(op.request)
	records := len(f.Audit.Records())
	a := f.run(op.request, authenticate)
	if a.StatusCode != max(op.status, http.StatusOK) {
		f.tb.Fatalf("got %s: %s, want %d", a.Status, a.body, max(op.status, http.StatusOK))
	}
	var out strings.Builder
	fmt.Fprintln(&out, strings.TrimSpace(a.Status+" "+a.Header.Get("Location")))
	if op.contains == nil {
		fmt.Fprintf(&out, "%s\n", a.body)
	}
	for _, want := range op.contains {
		if !strings.Contains(string(a.body), f.expand(want)) {
			f.tb.Errorf("the response lacks %s: %.2000s", want, a.body)
		}
	}
	for _, r := range f.Audit.Records()[records:] {
		if r.Result != audit.Started {
			fmt.Fprintln(&out, "audit:", describeRecord(&r.Record))
		}
	}
	for _, request := range f.Peers.Requests() {
		fmt.Fprintln(&out, "peers:", request)
	}
	for _, request := range op.then {
		effect := f.run(request)
		line, _, _ := strings.Cut(request, " {")
		if effect.StatusCode >= http.StatusBadRequest {
			effect.body = []byte(effect.problem(f.tb).Code)
		}
		fmt.Fprintf(&out, "then %s: %d %s\n", line, effect.StatusCode, effect.body)
	}
	for _, field := range op.significant {
		var fields map[string]any
		f.Check(json.Unmarshal([]byte(body), &fields))
		delete(fields, field)
		if without := f.do(f.tb, method, path, toJSON(f.tb, fields), authenticate); slices.Equal(without.body, a.body) {
			f.tb.Errorf("the field %s has no effect", field)
		}
	}
	return f.normalize(out.String(), op.random)
}

func describeRecord(r *audit.Record) string {
	text := r.Action + " " + r.Result.String()
	for _, field := range [][2]string{
		{"subject", r.Subject}, {"resource", r.Resource}, {"context", r.Context}, {"key", r.KeyID},
		{"algorithm", r.Algorithm}, {"cause", r.Cause}, {"changes", changedFields(r.Changes)},
	} {
		if field[1] != "" {
			text += " " + field[0] + "=" + field[1]
		}
	}
	return text
}

// randomFields are the fields whose values differ between runs in every response.
var randomFields = []string{
	"ciphertext", "public_key", "token", "access_token", "refresh_token", "plan", "master_kcv", "kcv", "state_digest",
}

var (
	randomID      = regexp.MustCompile(`([a-z]_|resource=|p11-|user_deploy )[0-9a-f]{16,32}\b`)
	fingerprint   = regexp.MustCompile(`(fingerprints":\[+)"[0-9a-f]{16}"`)
	laterTables   = regexp.MustCompile(`("tables":\[\{.*?\}),.*?\]`)
	variableValue = regexp.MustCompile(`"(took_ms|latency_us|validated_module)":\w+`)
)

// normalize replaces the values that differ between runs or between releases.
func (f *fixture) normalize(text string, random []string) string {
	for name, id := range f.ids {
		text = strings.ReplaceAll(text, id, "<"+name+">")
	}
	fields := strings.Join(slices.Concat(randomFields, random), "|")
	text = regexp.MustCompile(`"(`+fields+`)":("(\\.|[^"\\])+"|\d+)`).ReplaceAllString(text, `"$1":"*"`)
	text = randomID.ReplaceAllString(text, "$1*")
	text = fingerprint.ReplaceAllString(text, `$1"*"`)
	text = laterTables.ReplaceAllString(text, "$1,...]")
	text = variableValue.ReplaceAllString(text, `"$1":"*"`)
	text = strings.ReplaceAll(text, fmt.Sprintf("resource=%d changes=cluster.protocol_version", command.LatestVersion()),
		"resource=newest changes=cluster.protocol_version")
	return strings.ReplaceAll(text, fmt.Sprintf(`"command_version":%d`, command.LatestVersion()), `"command_version":"newest"`)
}

func toJSON(tb testing.TB, v any) string {
	tb.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		tb.Fatal(err)
	}
	return string(text)
}

// TestOptionalFields omits every field that may be omitted.
func TestOptionalFields(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const kdf = `POST /api/v1/crypto/kdf {"algorithm":"HKDF-SHA256","secret":"AAAAAAAAAAAAAAAAAAAAAA==",` +
		`"output_bytes":16`
	for _, c := range []struct{ request, want string }{
		{`POST /api/v1/crypto/sign {"key":"invoices","message":"","signature_format":"jws"}`, `{"jws":"ey`},
		{kdf + `}`, `"algorithm":"HKDF-SHA256"`},
		{kdf + `,"cost":{}}`, `"algorithm":"HKDF-SHA256"`},
		{postCrypto + `kdf {"algorithm":"PBKDF2-SHA512","secret":"cGFzc3dvcmQ=","salt":"MDEyMzQ1Njc=","output_bytes":16}`,
			`{"key":"6aBWPdU6A3pgERH+HkPPLA==","algorithm":"PBKDF2-SHA512","cost":{"iterations":210000},`},
		{`POST /api/v1/contexts {"name":"new"}`, `"algorithm":"AES-256-GCM","format":4,"derivation":"salted"`},
		{`POST /api/v1/contexts {"name":"safe","algorithm_policy":{"require_quantum_safe":true}}`,
			`"require_quantum_safe":true`},
		{`POST /api/v1/keys {"name":"k","context":"user-pii","algorithm":"Ed25519"}`,
			`"purpose":"sign","algorithm":"Ed25519","protection":"host"`},
		{`POST /api/v1/keys/invoices/rotate`, `"version":3`},
		{`POST /api/v1/legacy-imports {}`, `imported master key`},
	} {
		if a := f.run(c.request); !strings.Contains(string(a.body), c.want) {
			t.Errorf("%s: got %s: %s, want a body containing %q", c.request, a.Status, a.body, c.want)
		}
	}
}
