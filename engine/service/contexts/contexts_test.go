package contexts_test

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

// layersOf returns the layers of a default context.
func layersOf(name string) *classify.Layers {
	for _, d := range classify.Defaults() {
		if d.Name == name {
			return &d.Layers
		}
	}
	panic(name)
}

func TestLayersSelectAlgorithm(t *testing.T) {
	t.Parallel()
	days := func(n uint16) *uint16 { return &n }
	for _, mode := range []algs.Mode{algs.Disabled, algs.Enabled} {
		w := testbed.New(t, func(c *engine.Config) { c.FIPS = mode })
		for name, c := range map[string]struct {
			spec      contexts.ContextSpec
			algorithm algs.Name
			rotation  uint16
			bits      uint16
			safe      bool
			advice    int
		}{
			"classical":        {contexts.ContextSpec{Layers: layersOf("payment-data")}, algs.AES256GCM, 30, 256, false, 0},
			"hybrid":           {contexts.ContextSpec{Layers: layersOf("user-pii")}, algs.P256MLKEM768AES256GCM, 30, 0, true, 0}, // its KEM has 192-bit strength
			"weaker":           {contexts.ContextSpec{Layers: layersOf("general")}, algs.AES128GCM, 180, 128, false, 0},
			"explicit":         {contexts.ContextSpec{Layers: layersOf("user-pii"), Algorithm: algs.AES256GCM, RotationDays: days(0)}, algs.AES256GCM, 0, 256, true, 0},
			"explicit, weaker": {contexts.ContextSpec{Layers: layersOf("user-pii"), Algorithm: algs.AES128GCM, RotationDays: days(7)}, algs.AES128GCM, 7, 0, false, 2},
			"explicit policy":  {contexts.ContextSpec{Layers: layersOf("payment-data"), MinimumBits: 192}, algs.AES256GCM, 30, 192, false, 0},
			"no layers":        {contexts.ContextSpec{}, algs.AES256GCM, 0, 0, false, 0},
		} {
			t.Run(mode.String()+"/"+name, func(t *testing.T) {
				spec := c.spec
				spec.Name = strings.NewReplacer(" ", "-", ",", "").Replace(name)
				record, err := w.Engine.Contexts.CreateContext(t.Context(), w.UserCall(w.Tenant, entity.Admin), spec)
				if err != nil {
					t.Fatal(err)
				}
				if record.Algorithm != c.algorithm || record.RotationDays != c.rotation || record.MinimumBits != c.bits ||
					record.QuantumSafe != c.safe || len(contexts.ContextAdvice(record)) != c.advice {
					t.Errorf("got %+v, advice %v, want %v, rotation %v, %v bits, quantum-safe %v, advice count %d",
						record, contexts.ContextAdvice(record), c.algorithm, c.rotation, c.bits, c.safe, c.advice)
				}
				detail, err := w.Engine.Contexts.Context(t.Context(), w.UserCall(w.Tenant, entity.Viewer), spec.Name)
				if err != nil || (detail.Derived == nil) != (spec.Layers == nil) || len(detail.Versions) != 1 || detail.Grants != 0 {
					t.Errorf("Context: got %+v, %v, want 1 version, no grants, derived = %t",
						detail, err, spec.Layers != nil)
				}
			})
		}
	}
}

// Every default context can be created and used.
func TestDefaultContexts(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	tenant := w.NewTenant("fresh")
	var names []string
	for _, spec := range contexts.DefaultContexts() {
		w.NewContext(tenant, spec)
		names = append(names, spec.Name)
		if spec.SelfService != (spec.Name == "default" || spec.Name == "general") {
			t.Errorf("%s: self-service %v", spec.Name, spec.SelfService)
		}
	}
	app := w.NewApplication(tenant, "app", names...)
	if len(names) != 11 {
		t.Errorf("got contexts %v, want 11", names)
	}
	for _, name := range names {
		if _, err := w.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(testbed.Subject(app)), &encryption.EncryptRequest{Context: name, Plaintext: []byte("p")}); err != nil {
			t.Errorf("Encrypt in %s: got %v, want no error", name, err)
		}
	}
}

func TestDefaultAlgorithms(t *testing.T) {
	t.Parallel()
	const hybrid = algs.P256MLKEM768AES256GCM
	for _, mode := range []algs.Mode{algs.Disabled, algs.Enabled} {
		w := testbed.New(t, func(c *engine.Config) { c.FIPS = mode })
		tenant := w.NewTenant("fresh")
		for _, spec := range contexts.DefaultContexts() {
			w.NewContext(tenant, spec)
			if c := w.Store.View().Tenant(tenant).Context(spec.Name); contexts.ApprovalWarnings(c.Algorithm) != nil {
				t.Errorf("FIPS mode %s: %s uses %s, want an approved algorithm", mode, c.Name, c.Algorithm)
			}
		}
		records := w.Store.View().Tenant(tenant)
		for name, want := range map[string]algs.Name{
			"default": algs.AES256GCM, "general": algs.AES256GCM, "user-pii": algs.AES256GCM, "quantum-ready": hybrid,
		} {
			if c := records.Context(name); c.Algorithm != want || c.Enforcement != entity.EnforceAll || contexts.ContextAdvice(c) != nil {
				t.Errorf("FIPS mode %s: %+v", mode, c)
			}
		}
		// Naming the algorithm is enough to switch, and an update that omits it does not switch back.
		for _, algorithm := range []algs.Name{hybrid, ""} {
			c := w.Store.View().Tenant(tenant).Context("user-pii")
			spec := contexts.ContextSpec{Algorithm: algorithm, Layers: c.Layers, MinimumBits: c.MinimumBits, QuantumSafe: c.QuantumSafe}
			got, err := w.Engine.Contexts.ChangeContext(t.Context(), w.UserCall(tenant, entity.Admin), c.Name,
				contexts.ContextChange{ContextSpec: spec, Revision: c.Revision})
			if err != nil || got.Record.Algorithm != hybrid {
				t.Errorf("FIPS mode %s, algorithm %q: %+v, %v", mode, algorithm, got.Record, err)
			}
		}
	}
}

func TestContextsAreChecked(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	bad := *layersOf("general")
	bad.DataIdentity.Sensitivity = "secret"
	days := uint16(contexts.MaxRotationDays + 1)
	for name, c := range map[string]struct {
		spec  contexts.ContextSpec
		want  fault.Kind
		field string
	}{
		"layers":   {contexts.ContextSpec{Layers: &bad}, fault.Malformed, "layers.data_identity.sensitivity"},
		"cipher":   {contexts.ContextSpec{Ciphers: []string{"AES", "DES"}}, fault.Malformed, "algorithm_policy.allowed_ciphers"},
		"mode":     {contexts.ContextSpec{Modes: []string{"xts"}}, fault.Malformed, "algorithm_policy.allowed_modes"},
		"rotation": {contexts.ContextSpec{RotationDays: &days}, fault.Malformed, "rotation_days"},
		"itself":   {contexts.ContextSpec{Ciphers: []string{"chacha20"}}, fault.AlgorithmDisallowed, ""},
	} {
		c.spec.Name = "new"
		_, err := w.Engine.Contexts.CreateContext(t.Context(), w.UserCall(w.Tenant, entity.Admin), c.spec)
		f, ok := errors.AsType[*fault.Error](err)
		if !ok || f.Kind != c.want || c.field != "" && (len(f.Fields) != 1 || f.Fields[0].Name != c.field) {
			t.Errorf("%s: got %v, want %v (field %q)", name, err, c.want, c.field)
		}
		if _, err := w.Engine.Contexts.ExplainContext(t.Context(), w.UserCall(w.Tenant, entity.Viewer), &bad); !errors.Is(err, fault.Malformed) {
			t.Errorf("ExplainContext: got %v, want %v", err, fault.Malformed)
		}
	}
}

func TestChangeContext(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	admin := func() *usecase.Call { return w.UserCall(w.Tenant, entity.Admin) }
	old := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	detail, err := w.Engine.Contexts.ChangeContext(ctx, admin(), "user-pii", contexts.ContextChange{ContextSpec: contexts.ContextSpec{
		Description: "new", Enforcement: entity.EnforceWarn, Ciphers: []string{"aes", "AES"}, RotateAfter: 9, SelfService: true,
	}})
	if err != nil {
		t.Fatal(err)
	}
	r := detail.Record
	if len(detail.Versions) != 1 || r.Revision != 1 || r.Description != "new" || strings.Join(r.Ciphers, "") != "AES" || r.RotateAfter != 9 ||
		!r.SelfService || len(detail.Warnings) != 1 || !strings.Contains(detail.Warnings[0], "to warn from enforce") || detail.Grants != 1 {
		t.Errorf("got %+v, %+v, want the change at revision 1, with 1 version, 1 grant and an enforcement warning",
			detail, r)
	}
	if last := w.Audit.Last.Load(); last.Action != string(rbac.ChangeContext) || last.Context != "user-pii" {
		t.Errorf("got audit record %+v, want %s on user-pii", last, rbac.ChangeContext)
	}
	if _, err := w.Engine.Contexts.ChangeContext(ctx, admin(), "user-pii", contexts.ContextChange{}); !errors.Is(err, fault.Conflict) {
		t.Errorf("based on an old revision: %v", err)
	}
	change := contexts.ContextChange{Revision: 1, ContextSpec: contexts.ContextSpec{Algorithm: algs.X25519MLKEM768AES256GCM}}
	if detail, err = w.Engine.Contexts.ChangeContext(ctx, admin(), "user-pii", change); err != nil || len(detail.Versions) != 2 ||
		detail.Version.Number != 2 || detail.Version.Algorithm != algs.X25519MLKEM768AES256GCM || detail.Versions[1].State != keys.Deactivated {
		t.Fatalf("another algorithm: %+v, %v", detail, err)
	}
	if got := w.MustEncrypt("user-pii", "secret", ""); got.Algorithm != string(algs.X25519MLKEM768AES256GCM) || len(got.Warnings) != 0 {
		t.Errorf("encrypted with %s, %q", got.Algorithm, got.Warnings)
	}
	if out, err := w.Decrypt("user-pii", old, ""); err != nil || string(out.Plaintext) != "secret" || !out.Rewrap {
		t.Errorf("what is old: %v", err)
	}
	for name, c := range map[string]struct {
		call    *usecase.Call
		context string
		change  contexts.ContextChange
		want    fault.Kind
	}{
		"unknown":        {admin(), "nowhere", contexts.ContextChange{}, fault.NotFound},
		"name":           {admin(), "No Name", contexts.ContextChange{}, fault.Malformed},
		"another tenant": {w.UserCall(w.NewTenant("second"), entity.Owner), "user-pii", contexts.ContextChange{Revision: 2}, fault.NotFound},
		"a developer":    {w.UserCall(w.Tenant, entity.Developer), "user-pii", contexts.ContextChange{Revision: 2}, fault.Forbidden},
		"an application": {w.Call(), "user-pii", contexts.ContextChange{Revision: 2}, fault.Forbidden},
		"format":         {admin(), "user-pii", contexts.ContextChange{Revision: 2, ContextSpec: contexts.ContextSpec{Format: 3}}, fault.Malformed},
		"algorithm":      {admin(), "user-pii", contexts.ContextChange{Revision: 2, ContextSpec: contexts.ContextSpec{Algorithm: "DES"}}, fault.Malformed},
	} {
		if _, err := w.Engine.Contexts.ChangeContext(ctx, c.call, c.context, c.change); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestDisableAndDeleteContext(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	admin := func() *usecase.Call { return w.UserCall(w.Tenant, entity.Admin) }
	w.MustEncrypt("user-pii", "p", "")
	if detail, err := w.Engine.Contexts.SetContextDisabled(ctx, admin(), "user-pii", true); err != nil || detail.Record.Status != entity.Disabled {
		t.Fatalf("SetContextDisabled: got %+v, %v, want a disabled context", detail, err)
	}
	if _, err := w.Encrypt("user-pii", "p", ""); !errors.Is(err, fault.Forbidden) {
		t.Errorf("Encrypt in a disabled context: got %v, want %v", err, fault.Forbidden)
	}
	if _, err := w.Engine.Contexts.SetContextDisabled(ctx, admin(), "user-pii", false); err != nil {
		t.Fatal(err)
	}
	w.MustEncrypt("user-pii", "p", "")
	for name, want := range map[string]fault.Kind{"user-pii": fault.Conflict, "closed": fault.Conflict, "nowhere": fault.NotFound} {
		if err := w.Engine.Contexts.DeleteContext(ctx, admin(), name); !errors.Is(err, want) {
			t.Errorf("delete %s: got %v, want %v", name, err, want)
		}
	}
	if err := w.Engine.Contexts.DeleteContext(ctx, w.UserCall(w.Tenant, entity.Developer), "closed"); !errors.Is(err, fault.Forbidden) {
		t.Errorf("a developer: %v", err)
	}
	v := w.Store.Node.View().Tenant(w.Tenant).Context("closed").ActiveKey
	at := w.Now().UnixMilli()
	w.Propose(command.SetVersionState{Tenant: w.Tenant, Key: v, State: keys.Compromised, At: at})
	w.Propose(command.ScheduleDestruction{Tenant: w.Tenant, Key: v, At: at, Reason: "test"})
	w.Propose(command.DestroyVersion{Tenant: w.Tenant, Key: v, At: at})
	if err := w.Engine.Contexts.DeleteContext(ctx, admin(), "closed"); err != nil {
		t.Errorf("an empty context: %v", err)
	}
	if _, err := w.Engine.Contexts.Context(ctx, admin(), "closed"); !errors.Is(err, fault.NotFound) {
		t.Errorf("it is there: %v", err)
	}
}

// TestContextIsShown checks that a context is visible to callers that are allowed to use it.
func TestContextIsShown(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for name, c := range map[string]struct {
		call    *usecase.Call
		context string
		want    fault.Kind
		grants  int
	}{
		"a viewer":       {w.UserCall(w.Tenant, entity.Viewer), "user-pii", fault.Unknown, 1},
		"an application": {w.Call(), "user-pii", fault.Unknown, -1},
		"not granted":    {w.Call(), "closed", fault.NotFound, 0},
		"unknown":        {w.Call(), "nowhere", fault.NotFound, 0},
		"no name":        {w.Call(), "..", fault.Malformed, 0},
		"another tenant": {w.UserCall(w.NewTenant("second"), entity.Owner), "user-pii", fault.NotFound, 0},
		"nobody":         {&usecase.Call{}, "user-pii", fault.Unauthenticated, 0},
	} {
		got, err := w.Engine.Contexts.Context(t.Context(), c.call, c.context)
		if fault.Of(err) != c.want || got.Grants != c.grants {
			t.Errorf("%s: got %+v, %v, want %d grants, %v", name, got, err, c.grants, testbed.Outcome(c.want))
		}
	}
}
