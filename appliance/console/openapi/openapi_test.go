package openapi

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// TestDocument reads the document of the API: every call has a place on the pages, and a body to begin with.
func TestDocument(t *testing.T) {
	text, err := os.ReadFile("../../../api/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	d, err := Read(text)
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for _, tag := range d.Tags {
		for _, o := range d.Operations(tag.Name) {
			listed[o.ID] = true
		}
	}
	for path, methods := range d.Paths {
		for method, o := range methods {
			if o.ID == "" || o.Summary == "" || !listed[o.ID] || d.Operation(o.ID) != o {
				t.Errorf("%s %s has no id, summary or known tag", method, path)
			}
			if body := d.Body(o); body != nil && !json.Valid([]byte(d.Sample(body))) {
				t.Errorf("%s: the body to begin with is no JSON: %s", o.ID, d.Sample(body))
			}
			for _, p := range o.Parameters {
				if p.Name == "" {
					t.Errorf("%s has a parameter without a name: %s", o.ID, p.Ref)
				}
			}
		}
	}
	encrypt := d.Operation("encrypt")
	if got, want := d.Sample(d.Body(encrypt)), `{"plaintext":"aGVsbG8=","context":"user-pii"}`; got != want {
		t.Errorf("the body of encrypt is %s, want %s", got, want)
	}
	fields := d.Fields(d.Response(encrypt))
	if len(fields) < 5 || !fields[0].Required || !strings.Contains(fields[1].Type, "base64") {
		t.Errorf("the members of its answer are %+v", fields)
	}
}
