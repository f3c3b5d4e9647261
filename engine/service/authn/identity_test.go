package authn_test

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/usecase"
)

// TestCredentialsStayInTheTenant checks that the appliance cannot issue credentials for one tenant while acting in
// another.
func TestCredentialsStayInTheTenant(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	owner := w.User(entity.Owner)
	second := w.NewTenant("second")
	writes := w.Store.Writes.Load()
	err := w.Engine.Authn.StartRefresh(t.Context(), w.Appliance(second), w.Family(w.App, "fam_1", [32]byte{1}))
	if !errors.Is(err, fault.Forbidden) {
		t.Errorf("refresh family: %v", err)
	}
	err = w.Engine.Users.StartSession(t.Context(), w.Appliance(second), entity.Session{
		Hash: [32]byte{1}, User: owner.ID, Tenant: w.Tenant,
		CreatedAt: time.Now().UnixMilli(), ExpiresAt: time.Now().Add(time.Hour).UnixMilli(),
	})
	if !errors.Is(err, fault.Forbidden) {
		t.Errorf("session: got %v, want %v", err, fault.Forbidden)
	}
	if n := w.Store.Writes.Load() - writes; n != 0 {
		t.Errorf("%d changes were proposed", n)
	}
}

// TestContextListIsFiltered checks that an application lists only the contexts that it has grants for.
func TestContextListIsFiltered(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	narrowed := testbed.Subject(w.App)
	narrowed.AllowedContexts = []string{"payment-data", "closed"}
	bare := testbed.Subject(w.NewApplication(w.Tenant, "bare"))
	halves, err := w.Engine.Applications.CreateApplication(t.Context(), w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "halves", Grants: []entity.Grant{{Context: "closed", Encrypt: true}, {Context: "legacy", Decrypt: true}, {Context: "user-pii"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	second := w.NewTenant("second")
	w.NewContext(second, contexts.ContextSpec{Name: "theirs"})
	tests := []struct {
		name string
		call *usecase.Call
		want []string
	}{
		{"granted", w.Call(), []string{"legacy", "payment-data", "user-pii"}},
		{"narrowed", testbed.CallOf(narrowed), []string{"payment-data"}},
		{"one way only", testbed.CallOf(testbed.Subject(halves)), []string{"closed", "legacy"}},
		{"nothing granted", testbed.CallOf(bare), nil},
		{"a viewer", testbed.CallOf(w.User(entity.Viewer)), []string{"closed", "legacy", "payment-data", "user-pii"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			list, err := testbed.ListAll(w.Engine.Contexts.Contexts)(t.Context(), tt.call)
			if err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, c := range list {
				names = append(names, c.Record.Name)
			}
			if !slices.Equal(names, tt.want) {
				t.Errorf("listed %q, want %q", names, tt.want)
			}
		})
	}
}

// TestReserveIsForAdministrators checks that on a full disk, only the audit records of authorized writes by a user or
// the appliance can use the reserved space.
func TestReserveIsForAdministrators(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	owner, viewer := w.User(entity.Owner), w.User(entity.Viewer)
	if err := w.Engine.Authn.StartRefresh(t.Context(), w.Appliance(w.Tenant), w.Family(w.App, "fam_1", [32]byte{1})); err != nil {
		t.Fatal(err)
	}
	rotate := func(c *usecase.Call, name string) func() error {
		return func() error {
			_, err := w.Engine.Contexts.RotateContext(t.Context(), c, name)
			return err
		}
	}
	refresh := func(family string, token byte) func() error {
		return func() error {
			return w.Engine.Authn.RotateRefresh(t.Context(), testbed.CallOf(nil), authn.RefreshRotation{
				Family: family, Presented: [32]byte{token}, Next: [32]byte{token + 1}, ExpiresAt: time.Now().Add(time.Hour),
			})
		}
	}
	tests := []struct {
		name           string
		run            func() error
		want           fault.Kind
		results        []audit.Result
		administrative bool
	}{
		{"an owner rotates", rotate(testbed.CallOf(owner), "user-pii"), fault.Unknown, []audit.Result{audit.Started, audit.Success}, true},
		{"the appliance rotates", rotate(w.Appliance(w.Tenant), "user-pii"), fault.Unknown, []audit.Result{audit.Started, audit.Success}, true},
		{"nobody rotates", rotate(testbed.CallOf(nil), "user-pii"), fault.Unauthenticated, []audit.Result{audit.Denied}, false},
		{"an application rotates", rotate(w.Call(), "user-pii"), fault.Forbidden, []audit.Result{audit.Denied}, false},
		{"a viewer rotates", rotate(testbed.CallOf(viewer), "user-pii"), fault.Forbidden, []audit.Result{audit.Denied}, false},
		{"an owner rotates what is not there", rotate(testbed.CallOf(owner), "nowhere"), fault.NotFound, []audit.Result{audit.Denied}, false},
		{"refresh", refresh("fam_1", 1), fault.Unknown, []audit.Result{audit.Started, audit.Success}, false},
		{"refresh with its successor", refresh("fam_1", 2), fault.Unknown, []audit.Result{audit.Started, audit.Success}, false},
		{"refresh with a used token", refresh("fam_1", 1), fault.Unauthenticated, []audit.Result{audit.Started, audit.Denied}, false},
		{"refresh of an unknown family", refresh("fam_2", 1), fault.Unauthenticated, []audit.Result{audit.Denied}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var results []audit.Result
			w.Audit.OnAppend = func(r *audit.Record) {
				results = append(results, r.Result)
				if (r.Reserve != audit.ReserveNone) != tt.administrative {
					t.Errorf("the record of %s, %s, has the reserve level %d", r.Action, r.Result, r.Reserve)
				}
			}
			defer func() { w.Audit.OnAppend = nil }()
			if err := tt.run(); fault.Of(err) != tt.want {
				t.Errorf("got %v, want %v", err, tt.want)
			}
			if !slices.Equal(results, tt.results) {
				t.Errorf("recorded %v, want %v", results, tt.results)
			}
		})
	}
}

// TestKeySealIsDestroyed checks that each key that encrypts private keys is zeroized after use.
func TestKeySealIsDestroyed(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	var (
		mu   sync.Mutex
		kept []sensitive.Bytes
	)
	w.HSM.OnExpand = func(info []byte, key sensitive.Bytes) {
		if bytes.Contains(info, []byte("key-seal")) {
			mu.Lock()
			defer mu.Unlock()
			kept = append(kept, key)
		}
	}
	app := w.NewApplication(w.Tenant, "sealed")
	if _, _, err := w.Engine.Authn.AccessSigner(t.Context(), app.ID); err != nil {
		t.Fatal(err)
	}
	if len(kept) != 2 {
		t.Fatalf("%d keys were derived, not one to seal and one to open", len(kept))
	}
	for i, key := range kept {
		if !bytes.Equal(key.Reveal(), make([]byte, 32)) {
			t.Errorf("key %d is still there", i+1)
		}
	}
}

// TestRefreshIsTimedByTheEngine checks that refresh token families expire according to the engine's clock.
func TestRefreshIsTimedByTheEngine(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	if err := w.Engine.Authn.StartRefresh(t.Context(), w.Appliance(w.Tenant), w.Family(w.App, "fam_1", [32]byte{1})); err != nil {
		t.Fatal(err)
	}
	rotate := func(from, to byte) error {
		return w.Engine.Authn.RotateRefresh(t.Context(), testbed.CallOf(nil), authn.RefreshRotation{
			Family: "fam_1", Presented: [32]byte{from}, Next: [32]byte{to}, ExpiresAt: time.Now().Add(time.Hour),
		})
	}
	if err := rotate(1, 2); err != nil {
		t.Fatal(err)
	}
	w.Clock.Store(int64(2 * time.Hour))
	if err := rotate(2, 3); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("after the end of the family: %v", err)
	}
}
