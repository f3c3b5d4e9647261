package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestInvariant29UpdateLeavesOtherFields changes each field of each record: alone, after another edit that the client has
// not seen, and while another edit commits.
func TestInvariant29UpdateLeavesOtherFields(t *testing.T) {
	t.Parallel()

	covered := map[string]bool{}
	for name, record := range editedRecords {
		for i, edit := range record.edits {
			covered[edit.operation] = true
			other := record.edits[(i+1)%len(record.edits)]

			t.Run(name+"/"+edit.field, func(t *testing.T) {
				if operations()[edit.operation].slow || operations()[other.operation].slow {
					testenv.Slow(t)
				}
				t.Parallel()

				record.checkAlone(t, edit)
				record.checkOutdated(t, edit, other)
				record.checkOverlapping(t, edit, other)
			})
		}
	}

	for id, op := range operations() {
		if isUpdate(id, op) && !covered[id] {
			t.Errorf("%s updates a record; add an edit to editedRecords", id)
		}
	}
}

func TestUpdateWithoutRevisionUndoesNoOtherUsersEdit(t *testing.T) {
	t.Parallel()

	for name, record := range editedRecords {
		if !record.optionalRevision {
			continue
		}

		for i, edit := range record.edits {
			t.Run(name+"/"+edit.field, func(t *testing.T) {
				t.Parallel()
				record.checkOutdatedWithoutRevision(t, edit, record.edits[(i+1)%len(record.edits)])
			})
		}
	}
}

// editedRecord describes a record and an edit for each of its fields.
type editedRecord struct {
	prepare func(*fixture)
	setup   []string
	read    []string           // the requests whose responses together show the record
	hidden  func(*fixture) any // returns what no response shows, as the field "hidden"
	edits   []fieldEdit

	// replacement is the operation, if any, that repeats the members of the first response that it does not change.
	replacement, members string
	optionalRevision     bool
}

// fieldEdit is a request that changes one field, which is a path in the record.
type fieldEdit struct{ operation, field, request string }

// derivedFields change with other fields.
var derivedFields = []string{
	"revision", "authors", "withdrawn", "updated_at", "updated_by", "changed_at", "changed_by", "warnings", "derived", "recommended_algorithm",
	"usability",
}

func (r *editedRecord) checkAlone(t *testing.T, edit fieldEdit) {
	f := r.open(t)
	before := r.fields(f)

	f.mustRun(r.request(f, edit, true))
	checkChanged(t, "alone", before, r.fields(f), edit)
}

func (r *editedRecord) checkOutdated(t *testing.T, edit, other fieldEdit) {
	f := r.open(t)
	before := r.fields(f)
	outdated := r.request(f, edit, true)

	f.mustRun(r.request(f, other, true))
	reply := f.run(outdated)
	checkChanged(t, "outdated", before, r.fields(f), editsThatHold(t, reply, edit, other)...)
}

func (r *editedRecord) checkOutdatedWithoutRevision(t *testing.T, edit, other fieldEdit) {
	f := r.open(t)
	before := r.fields(f)
	outdated := r.request(f, edit, false)

	if reply := f.run(r.request(f, other, true), withToken(sessionToken(bob))); reply.StatusCode != http.StatusOK {
		t.Fatalf("the other user's edit: got %s: %s, want 200", reply.Status, reply.body)
	}

	f.mustRun(r.request(f, other, false)) // repeats the stored values
	f.expectResponse(outdated, http.StatusConflict, "revision")
	checkChanged(t, "rejected", before, r.fields(f), other)

	f.mustRun(r.request(f, edit, true))
	f.mustRun(outdated) // the last edit is now the caller's own
}

func (r *editedRecord) checkOverlapping(t *testing.T, edit, other fieldEdit) {
	f := r.open(t)
	before := r.fields(f)
	first := r.request(f, edit, !r.optionalRevision)
	method, path, body := f.parse(r.request(f, other, !r.optionalRevision))

	status := make(chan int, 1)
	f.State.OnPropose(func(context.Context) error {
		f.State.OnPropose(nil)
		status <- f.do(t, method, path, body).StatusCode
		return nil
	})

	reply := f.run(first)
	if len(status) == 0 || <-status >= http.StatusBadRequest {
		t.Fatalf("the concurrent edit of %s did not succeed", other.field)
	}
	checkChanged(t, "overlapping", before, r.fields(f), editsThatHold(t, reply, edit, other)...)
}

// editsThatHold returns the edits that must hold, given the response to the one that came second.
func editsThatHold(t *testing.T, reply response, second, first fieldEdit) []fieldEdit {
	t.Helper()
	sessionEnded := first.operation == "setUserRoles" && reply.StatusCode == http.StatusUnauthorized
	if reply.StatusCode == http.StatusConflict || sessionEnded {
		return []fieldEdit{first}
	}
	if reply.StatusCode >= http.StatusBadRequest {
		t.Fatalf("got %s: %s, want success or a conflict", reply.Status, reply.body)
	}
	return []fieldEdit{first, second}
}

// checkChanged checks that exactly the fields of the edits have changed.
func checkChanged(t *testing.T, when string, before, after map[string]string, edits ...fieldEdit) {
	t.Helper()
	paths := maps.Clone(before)
	maps.Copy(paths, after)

	changed := map[string]bool{}
	for path := range paths {
		derived := slices.ContainsFunc(strings.Split(path, "/"), func(name string) bool { return slices.Contains(derivedFields, name) })
		if before[path] == after[path] || derived {
			continue
		}

		i := slices.IndexFunc(edits, func(e fieldEdit) bool { return strings.HasPrefix(path, "/"+e.field+"/") })
		if i < 0 {
			t.Errorf("%s: %s changed from %q to %q", when, path, before[path], after[path])
			continue
		}
		changed[edits[i].field] = true
	}

	for _, edit := range edits {
		if !changed[edit.field] {
			t.Errorf("%s: the edit of %s succeeded, but does not hold", when, edit.field)
		}
	}
}

func (r *editedRecord) open(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	if r.prepare != nil {
		r.prepare(f)
	}
	f.mustRun(r.setup...)
	return f
}

// fields returns the values of the record by path.
func (r *editedRecord) fields(f *fixture) map[string]string {
	fields := map[string]string{}
	for _, read := range r.read {
		flatten(fields, "/", f.document(read))
	}
	if r.hidden != nil {
		flatten(fields, "/hidden/", r.hidden(f))
	}
	return fields
}

func flatten(into map[string]string, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			flatten(into, path+name+"/", member)
		}
	case []any:
		for i, element := range value {
			flatten(into, fmt.Sprintf("%s%d/", path, i), element)
		}
	default:
		into[path] = fmt.Sprint(value)
	}
}

// request returns the request of an edit. A replacement is based on the record as it is now.
func (r *editedRecord) request(f *fixture, edit fieldEdit, withRevision bool) string {
	if edit.operation != r.replacement {
		return f.expand(edit.request)
	}

	body := r.currentMembers(f)
	if !withRevision {
		delete(body, "revision")
	}

	method, path, changed := f.parse(edit.request)
	f.Check(json.Unmarshal([]byte(changed), &body))
	return method + " " + path + " " + toJSON(f.tb, body)
}

// currentMembers returns the body of a replacement that changes nothing.
func (r *editedRecord) currentMembers(f *fixture) map[string]any {
	body := f.document(r.read[0])
	maps.DeleteFunc(body, func(name string, _ any) bool { return !slices.Contains(strings.Fields(r.members), name) })
	return body
}

// document returns the response to a request that must succeed.
func (f *fixture) document(request string) (d map[string]any) {
	f.tb.Helper()
	reply := f.run(request)
	if reply.StatusCode != http.StatusOK {
		f.tb.Fatalf("%s: got %s: %s, want 200", request, reply.Status, reply.body)
	}

	f.Check(json.Unmarshal(reply.body, &d))
	return d
}
