package incidents_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/usecase"
)

func TestHandOverWithOverlap(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "application.overlap-end")
	a := testbed.NewAppFixture(t)
	addKey := func(seed byte) string {
		key := a.Engine.Applications.NewClientKey(nil, &applications.ClientKeySpec{PublicKey: bytes.Repeat([]byte{seed}, 32)})
		a.Propose(command.AddClientKey{Tenant: a.Tenant, Application: a.Mine.ID, Key: *key})
		return key.ID
	}
	handOver := func(in incidents.UserIncident) error {
		_, err := a.Engine.Incidents.ContainUser(t.Context(), testbed.CallOf(a.Admin), a.Developer.ID, in, usecase.AnyPlan)
		return err
	}
	for _, in := range []incidents.UserIncident{
		{Overlap: time.Hour},
		{Overlap: 31 * testbed.Day, NewOwner: a.Other.ID},
		{Overlap: time.Hour, NewOwner: a.Other.ID, Revoke: true, KeepKeys: true},
	} {
		if err := handOver(in); fault.Of(err) != fault.Malformed {
			t.Errorf("%+v: got %v, want it rejected as malformed", in, err)
		}
	}

	old := addKey(1)
	a.Check(handOver(incidents.UserIncident{Offboard: true, Overlap: time.Hour, NewOwner: a.Other.ID}))
	a.Clock.Add(int64(time.Minute))
	replacement := addKey(2)
	for _, keepsOld := range []bool{true, false} {
		a.MustRunTasks()
		app := a.Engine.Authn.Application(a.Mine.ID)
		if (app.ClientKey(old) != nil) != keepsOld || (app.Overlap != nil) != keepsOld || app.ClientKey(replacement) == nil {
			t.Fatalf("got %+v, want the new key, and the old key and the overlap: %t", app, keepsOld)
		}
		a.Clock.Add(int64(time.Hour))
	}
}

func TestSecondHandOverShowsEarlierDeadline(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	in := incidents.UserIncident{Overlap: time.Hour, NewOwner: a.Other.ID}
	_, err := a.Engine.Incidents.ContainUser(t.Context(), testbed.CallOf(a.Admin), a.Developer.ID, in, usecase.AnyPlan)
	a.Check(err)
	second := incidents.UserIncident{Overlap: testbed.Day, NewOwner: a.Developer.ID}
	plan, err := a.Engine.Incidents.ContainUser(t.Context(), testbed.CallOf(a.Admin), a.Other.ID, second, "")
	a.Check(err)
	if got := fmt.Sprint(plan.Revoked); !strings.Contains(got, "when their earlier overlap ends") {
		t.Errorf("got %s, want the earlier deadline", got)
	}
}

func TestOverlapEndKeepsAReplacementKey(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	setKey := func(id string, seed byte) {
		a.Propose(command.SetApplicationKey{
			Tenant: a.Tenant, Application: a.Mine.ID, KeyID: id, PublicKey: bytes.Repeat([]byte{seed}, 32),
			Certificate: bytes.Repeat([]byte{9}, 32),
		})
	}
	setKey("appkey_old", 1)
	in := incidents.UserIncident{Overlap: time.Hour, NewOwner: a.Other.ID}
	_, err := a.Engine.Incidents.ContainUser(t.Context(), testbed.CallOf(a.Admin), a.Developer.ID, in, usecase.AnyPlan)
	a.Check(err)
	setKey("appkey_new", 2)
	a.Clock.Add(int64(2 * time.Hour))
	a.MustRunTasks()
	app := a.Engine.Authn.Application(a.Mine.ID)
	if app.Overlap != nil || len(app.Certificate) != 0 || len(app.PublicKey) == 0 || app.KeyID != "appkey_new" {
		t.Errorf("got %+v, want the new key with its ID, and no certificate", app)
	}
}

func TestOverlapListsCredentialsOnce(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	spec := &applications.ClientKeySpec{PublicKey: bytes.Repeat([]byte{1}, 32)}
	key := a.Engine.Applications.NewClientKey(nil, spec)
	a.Propose(command.AddClientKey{Tenant: a.Tenant, Application: a.Mine.ID, Key: *key})
	for overlap, want := range map[time.Duration]bool{0: true, time.Hour: false} {
		in := incidents.UserIncident{Offboard: true, Overlap: overlap, NewOwner: a.Other.ID}
		plan, err := a.Engine.Incidents.ContainUser(t.Context(), testbed.CallOf(a.Admin), a.Developer.ID, in, "")
		a.Check(err)
		unaffected := fmt.Sprint(plan.Unchanged)
		if strings.Contains(unaffected, credential.ClientKey.Name) != want {
			t.Errorf("overlap %s: got %s as unaffected, want the client key among them: %t", overlap, unaffected, want)
		}
	}
}
