package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"encoding/json/v2"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestBatch sends items of all kinds: with and without a reference, empty, with associated data, and one that fails.
func TestBatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	check := func(a response, want any) {
		t.Helper()
		text, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		if a.StatusCode != http.StatusOK || string(a.body) != string(text) {
			t.Errorf("%s:\n%s, want\n%s", a.Status, a.body, text)
		}
	}
	// checkFrames checks a response whose first two results are ciphertexts, and returns those as items.
	checkFrames := func(a response, keyID string, failures ...wire.BatchEncryptResult) string {
		t.Helper()
		got := decodeResponse[wire.BatchEncryptResponse](t, a, http.StatusOK)
		first, second := got.Results[0].Ciphertext, got.Results[1].Ciphertext
		check(a, wire.BatchEncryptResponse{
			Results: append([]wire.BatchEncryptResult{
				{Reference: `ré"1\`, Ciphertext: first, Algorithm: "AES-256-GCM", KeyID: keyID, Format: 4},
				{Reference: "2", Ciphertext: second, Algorithm: "AES-256-GCM", KeyID: keyID, Format: 4},
			}, failures...), Succeeded: 2, Failed: len(failures),
		})
		return `{"ciphertext":"` + b64(string(first)) + `","reference":"r\u00e9\"1\\"},` +
			`{"ciphertext":"` + b64(string(second)) + `","associated_data":"ZGVm","reference":"2"}`
	}
	items := checkFrames(f.do(t, "POST", batchPath+"encrypt", `{"items":[
		{"plaintext":"YWJj","reference":"r\u00e9\"1\\"},
		{"reference":"2","plaintext":"ZA==","associated_data":"ZGVm"}
	],"usage":"at_rest","context":"user-pii"}`), f.keyID)
	f.mustRun(rotatePII)

	failed := &wire.ItemError{Code: "decrypt-failed", Detail: "decryption failed"}
	withFailures := func(items string) string {
		return `{"context":"user-pii","items":[` + items +
			`,{"ciphertext":""},{"ciphertext":"ZmFpbA==","reference":"4"}]}`
	}
	rewrapped := checkFrames(f.do(t, "POST", batchPath+"rewrap", withFailures(items)), f.vars[".key_id"],
		wire.BatchEncryptResult{Error: failed}, wire.BatchEncryptResult{Reference: "4", Error: failed})
	for keyID, items := range map[string]string{f.keyID: items, f.vars[".key_id"]: rewrapped} {
		old := keyID == f.keyID
		check(f.do(t, "POST", batchPath+"decrypt", withFailures(items)), wire.BatchDecryptResponse{
			Results: []wire.BatchDecryptResult{
				{Reference: `ré"1\`, Plaintext: []byte("abc"), KeyID: keyID, Rewrap: old},
				{Reference: "2", Plaintext: []byte("d"), KeyID: keyID, Rewrap: old},
				{Error: failed},
				{Reference: "4", Error: failed},
			}, Succeeded: 2, Failed: 2,
		})
	}

	// An empty plaintext must be present in the response. Check the raw JSON, because the wire type cannot distinguish
	// empty from absent.
	a := f.do(t, "POST", batchPath+"decrypt",
		`{"context":"user-pii","items":[{"ciphertext":"`+b64(f.encrypt("", ""))+`"}]}`)
	want := `{"results":[{"plaintext":"","key_id":"` + f.vars[".key_id"] + `"}],"succeeded":1,"failed":0}`
	if string(a.body) != want {
		t.Errorf("got %s, want %s", a.body, want)
	}
	a = f.do(t, "POST", batchPath+"decrypt", `{"context":"user-pii","items":[]}`)
	// only the engine records the context
	if r := f.Audit.Last(t); a.StatusCode != http.StatusBadRequest || r.Context != "user-pii" {
		t.Errorf("no items: %s, recorded %+v", a.Status, r)
	}
}

// TestBatchThatIsTooLong checks that the item limit is enforced during parsing.
func TestBatchThatIsTooLong(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	items := func(n int) string { return strings.Repeat(`{"plaintext":""},`, n-1) + `{"plaintext":""}` }
	resp := f.do(t, "POST", batchPath+"encrypt", `{"context":"user-pii","items":[`+items(1000)+`]}`)
	if resp.StatusCode != http.StatusOK {
		t.Errorf("1000 items: %s", resp.Status)
	}
	for _, rest := range []string{`]}`, ``, `,{"x":1}`} {
		a := f.do(t, "POST", batchPath+"encrypt", `{"context":"user-pii","items":[`+items(1001)+rest)
		p := a.problem(t)
		if a.StatusCode != http.StatusRequestEntityTooLarge || p.Code != "too-large" || len(p.Errors) != 1 || p.Errors[0].Field != "items" {
			t.Errorf("1001 items: %s: %s", a.Status, a.body)
		}
	}
}

// TestLargeBatch sends a maximum-size batch to force the buffers to grow.
func TestLargeBatch(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	f := newFixture(t)
	var body strings.Builder
	body.WriteString(`{"context":"user-pii","items":[`)
	want := wire.BatchDecryptResponse{Succeeded: 1000}
	for i := range 1000 {
		if i > 0 {
			body.WriteByte(',')
		}
		data := strings.Repeat("a", i*13%11_000)
		reference := strings.Repeat("\x01", i%129)
		quoted, err := json.Marshal(reference)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&body, `{"ciphertext":%q,"reference":%s}`, b64(f.encrypt(data, "")), quoted)
		want.Results = append(want.Results, wire.BatchDecryptResult{
			Reference: reference, Plaintext: []byte(data), KeyID: f.keyID,
		})
	}
	body.WriteString(`]}`)
	a := f.do(t, "POST", batchPath+"decrypt", body.String())
	text, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.ReplaceAll(string(a.body), `"plaintext":"",`, ""); a.StatusCode != http.StatusOK || got != string(text) {
		t.Errorf("%s: %d bytes, want %d", a.Status, len(got), len(text))
	}
}
