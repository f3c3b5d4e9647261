package server_test

import (
	"context"
	"net/http"
	"slices"
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestTwoRoleEditsDoNotBothSucceed(t *testing.T) {
	t.Parallel()
	const (
		setRoles    = "PUT " + carolPath + "/roles "
		removeAdmin = setRoles + `{"roles":["viewer"],"previous_roles":["viewer","admin"]}`
		addAnother  = setRoles + `{"roles":["admin","viewer","developer"],"previous_roles":["admin","viewer"]}`
	)

	for name, interleave := range map[string]func(*fixture){
		"outdated": func(f *fixture) { f.mustRun(removeAdmin, removeAdmin) }, // a retry succeeds
		"overlapping": func(f *fixture) {
			f.State.OnPropose(func(context.Context) error {
				f.State.OnPropose(nil)
				f.run(removeAdmin)
				return nil
			})
		},
	} {
		f := newFixture(t)
		f.mustRun(setRoles + `{"roles":["admin","viewer"]}`)
		interleave(f)

		reply := f.run(addAnother)
		roles := f.tenant().User(carol).Roles
		if reply.StatusCode != http.StatusConflict || !slices.Equal(roles, []entity.Role{entity.Viewer}) {
			t.Errorf("%s: got %s and the roles %v, want a conflict and viewer", name, reply.Status, roles)
		}
	}
}

// Only the revision tells the server that a replacement is based on an outdated response.
func TestTwoReplacementsOfOneResponse(t *testing.T) {
	t.Parallel()

	for _, name := range []string{"application", "policy"} {
		for withRevision, want := range map[bool]int{true: http.StatusConflict, false: http.StatusOK} {
			r := editedRecords[name]
			f := r.open(t)
			before := r.fields(f)
			first, second := r.edits[2], r.edits[0]
			outdated := r.request(f, second, withRevision)

			f.mustRun(r.request(f, first, withRevision))
			if reply := f.run(outdated); reply.StatusCode != want {
				t.Fatalf("%s, revision %t: got %s: %s, want %d", name, withRevision, reply.Status, reply.body, want)
			}

			holds := second
			if withRevision {
				holds = first
			}
			checkChanged(t, name, before, r.fields(f), holds)
		}
	}
}
