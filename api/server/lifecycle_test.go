package server_test

import (
	"net/http"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	oldVersionPath = "/api/v1/key-versions/<invoices-1>" // deactivated
	newVersionPath = "/api/v1/key-versions/<invoices-2>" // active
	withReason     = ` {"reason":"why"}`
	suspendVersion = "POST " + newVersionPath + "/suspend" + withReason
	destroyVersion = "POST " + oldVersionPath + `/destroy {"reason":"why","wait_days":33,"force":true}`
)

var lifecycleOperations = map[string]operation{
	"readVersion": {
		prepare: (*fixture).storeUsage, setup: []string{destroyVersion}, request: "GET " + oldVersionPath,
	},
	"contextVersions": {setup: []string{rotatePII}, request: "GET " + piiPath + "/versions"},
	"keyVersions":     {request: "GET " + invoicesPath + "/versions"},
	"keyUsage":        {prepare: (*fixture).storeUsage, request: "GET /api/v1/key-usage?context=user-pii"},
	"suspendVersion":  {request: suspendVersion},
	"resumeVersion": {
		setup: []string{suspendVersion}, request: "POST " + newVersionPath + `/resume {"reason":"fixed"}`,
	},
	"deactivateVersion": {request: "POST " + newVersionPath + "/deactivate" + withReason},
	"compromiseVersion": {request: "POST " + oldVersionPath + "/compromise" + withReason},
	"destroyVersion":    {request: destroyVersion},
	"cancelDestruction": {
		setup: []string{destroyVersion}, request: "POST " + oldVersionPath + `/cancel-destroy {"reason":"needed"}`,
	},
	"setContextMinimum": {
		setup: []string{encryptHello, rotatePII}, request: "PUT " + piiPath + `/minimum-version {"version":2,"force":true}`,
		then: []string{decryptLast, "GET /api/v1/contexts?prefix=user"},
	},
	"setKeyMinimum": {
		setup:   []string{keyEncrypt, "POST /api/v1/keys/letters/rotate"},
		request: `PUT /api/v1/keys/letters/minimum-version {"version":2}`, then: []string{keyDecrypt},
	},
	"setKeyRotation": {request: "PUT " + invoicesPath + `/rotation {"days":30}`},
}

// storeUsage records uses of the old version of the key invoices.
func (f *fixture) storeUsage() {
	f.Apply(command.MergeUsage{Usage: []keys.Usage{{
		Key: f.ids["invoices-1"], Tenant: enginetest.TenantID, Protected: 3, Processed: 4,
		LastProtect: enginetest.Start + 3000, LastProcess: enginetest.Start + 4000,
	}}})
}

func TestKeyRotationIsStored(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(lifecycleOperations["setKeyRotation"].request)
	if days := f.tenant().NamedKey("invoices").RotationDays; days != 30 {
		t.Errorf("the key rotates every %d days", days)
	}
}

func TestMinimumVersionRequestHasNoWarning(t *testing.T) {
	t.Parallel()
	p := newFixture(t).run("PUT " + piiPath + `/minimum-version {"version":1,"warning":"text"}`).problem(t)
	if len(p.Errors) != 1 || p.Errors[0].Field != "warning" {
		t.Errorf("got %+v, want the field rejected", p)
	}
}

// TestDestroyThatNeedsApproval checks the 202 response with its approval request, and that an absent waiting period
// differs from 0.
func TestDestroyThatNeedsApproval(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.requireApproval(entity.ActionDestroyKey)
	const destroy = "POST " + oldVersionPath + "/destroy "
	if p := f.run(destroy + `{"reason":"r","wait_days":0}`).problem(t); len(p.Errors) != 1 ||
		p.Errors[0].Field != "wait_days" {
		t.Errorf("a waiting period of 0: %+v", p)
	}
	a := f.run(destroy + `{"reason":"ask","force":true}`)
	got := decodeResponse[wire.Approval](t, a, http.StatusAccepted)
	if got.Act != "key.destroy" || got.Resource != f.ids["invoices-1"]+entity.ForcedMark || got.State != "pending" || got.Required != 1 ||
		got.Requester != alice || got.Reason != "ask" || a.Header.Get("Location") != "/api/v1/approvals/"+got.ID {
		t.Errorf("got %v: %s, want alice's pending key.destroy of invoices-1 (1 approver, reason ask) and its Location",
			a.Header, a.body)
	}
}

// TestKeyUsageQuery checks that the query accepts at most one context.
func TestKeyUsageQuery(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.storeUsage()
	for query, want := range map[string]int{"": 1, "?context=user-pii": 1, "?context=strict": 0} {
		got := decodeResponse[wire.VersionsResponse](t, f.run("GET /api/v1/key-usage"+query), http.StatusOK)
		if len(got.Versions) != want {
			t.Errorf("%q: got %+v, want %d versions", query, got, want)
		}
	}
	for _, query := range []string{"context=", "context=a&context=b", "context=a&b=c", "b=c", "%zz", "context"} {
		before := f.performed()
		if a := f.run("GET /api/v1/key-usage?" + query); a.StatusCode != http.StatusBadRequest ||
			f.performed() != before {
			t.Errorf("%s: got %s, want 400 and no operation performed", query, a.Status)
		}
	}
}

// TestVersionChangesNeedNoBody checks that these state changes require neither a body nor a reason.
func TestVersionChangesNeedNoBody(t *testing.T) {
	t.Parallel()
	for _, body := range []string{"", " {}"} {
		f := newFixture(t)
		f.mustRun(destroyVersion)
		for _, c := range []struct{ path, state string }{
			{newVersionPath + "/suspend", "suspended"}, {newVersionPath + "/resume", "active"},
			{newVersionPath + "/deactivate", "deactivated"}, {oldVersionPath + "/cancel-destroy", "deactivated"},
		} {
			got := decodeResponse[wire.Version](t, f.run("POST "+c.path+body), http.StatusOK)
			if got.State != c.state || got.DestroyAt != "" {
				t.Errorf("%s: got %+v, want state %s and no destruction time", c.path, got, c.state)
			}
		}
	}
}
