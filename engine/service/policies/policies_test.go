package policies_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/usecase"
)

// keyUses returns the operations that are subject to policies.
func keyUses(w *testbed.Fixture) []testbed.UseCase {
	var list []testbed.UseCase
	for _, u := range w.UseCases(w.T, testbed.Subject(w.App)) {
		if !u.Free && u.Name != "read a key" {
			list = append(list, u)
		}
	}
	frame := w.MustEncrypt("user-pii", "p", "").Ciphertext
	return append(list, testbed.UseCase{Name: "encrypt", Protects: true, Run: func() (any, error) {
		out, err := w.Encrypt("user-pii", "p", "")
		if out.Ciphertext == nil {
			return nil, err
		}
		return out, err
	}}, testbed.UseCase{Name: "decrypt", Process: true, Run: func() (any, error) {
		out, err := w.Decrypt("user-pii", frame, "")
		if out.Plaintext == nil {
			return nil, err
		}
		return out, err
	}})
}

// failingRule fails to evaluate because the test contexts have no frameworks.
const failingRule = "context.frameworks[7] == 'HIPAA'"

// TestPoliciesDecideEveryUseOfAKey runs each key operation against each kind of policy, applied before or during the
// operation.
func TestPoliciesDecideEveryUseOfAKey(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	uses := keyUses(w)
	if len(uses) < 18 {
		t.Fatalf("%d uses of keys", len(uses))
	}
	for _, u := range uses {
		for name, c := range map[string]struct {
			spec  entity.Policy
			want  fault.Kind
			names string
		}{
			"enforced":                 {entity.Policy{Expression: "false"}, fault.Forbidden, "p"},
			"enforced by size":         {entity.Policy{Expression: "data.size > 1000000"}, fault.Forbidden, "p"},
			"enforced, without answer": {entity.Policy{Expression: failingRule}, fault.Forbidden, "p"},
			"enforced, no rule here":   {entity.Policy{Expression: "from the future"}, fault.Forbidden, "p"},
			"warned of":                {entity.Policy{Expression: "false", Enforcement: entity.EnforceWarn}, fault.Unknown, "p"},
			"warned of, no answer":     {entity.Policy{Expression: failingRule, Enforcement: entity.EnforceWarn}, fault.Unknown, "p"},
			"noted":                    {entity.Policy{Expression: "data.size < 0", Enforcement: entity.EnforceNone}, fault.Unknown, "p"},
			"noted, no rule here":      {entity.Policy{Expression: "(", Enforcement: entity.EnforceNone}, fault.Unknown, "p"},
			"met":                      {entity.Policy{Expression: "identity.name == 'demo' && context.name == 'user-pii'"}, fault.Unknown, ""},
			"of another context":       {entity.Policy{Expression: "false", Contexts: []string{"legacy"}}, fault.Unknown, ""},
			"disabled":                 {entity.Policy{Expression: "false", Status: entity.Disabled}, fault.Unknown, ""},
		} {
			for _, when := range []testbed.EditTrigger{testbed.Early, testbed.Late} {
				t.Run(u.Name+"/"+name+"/"+string(when), func(t *testing.T) {
					p := c.spec
					p.Tenant, p.Name, p.Message = w.Tenant, "p", "not so"
					if p.Status == 0 {
						p.Status = entity.Enabled
					}
					change := testbed.Edits{Policies: func([]*entity.Policy) []*entity.Policy { return []*entity.Policy{&p} }}
					l.ApplyEdits(&change, when)
					out, err := u.Run()
					l.Restore()
					r := w.Audit.Last.Load()
					if fault.Of(err) != c.want || (out == nil) != (c.want != fault.Unknown) || r.Policies != c.names {
						t.Fatalf("got %v, %v, policies %q", out, err, r.Policies)
					}
					if f, ok := errors.AsType[*fault.Error](err); err != nil && (!ok || !strings.Contains(f.Detail, "policy p: not so; change the request") || r.Cause != "policy" || r.Result != audit.Denied) {
						t.Errorf("the detail is %v, recorded %+v", err, r)
					}
				})
			}
		}
	}
}

// Policy warnings are included in the response.
func TestPolicyWarnings(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.PutPolicy(policies.PolicySpec{Name: "fixed", Expression: "false", Message: "one", Enforcement: entity.EnforceWarn})
	w.PutPolicy(policies.PolicySpec{Name: "sized", Expression: "data.size > 5", Enforcement: entity.EnforceWarn})
	got := w.MustEncrypt("user-pii", "p", "")
	if want := "policy fixed: one|policy sized"; strings.Join(got.Warnings, "|") != want {
		t.Errorf("warnings %q", got.Warnings)
	}
	if r := w.Audit.Last.Load(); r.Policies != "fixed,sized" || r.Result != audit.Success {
		t.Errorf("recorded %+v", r)
	}
	batch, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items("a", "long enough")})
	if err != nil || strings.Join(batch.Warnings, "|") != "policy fixed: one|policy sized" {
		t.Errorf("batch: %q, %v", batch.Warnings, err)
	}
}

func TestEveryUseOfAKeyReturnsWarnings(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	uses := keyUses(w)
	w.PutPolicy(policies.PolicySpec{Expression: "false", Message: "not so", Enforcement: entity.EnforceWarn})
	for _, u := range uses {
		out, err := u.Run()
		if _, isStream := out.([]byte); err != nil || !isStream && strings.Count(fmt.Sprint(out), "policy p: not so") != 1 {
			t.Errorf("%s did not return the warning once: %v", u.Name, err)
		}
	}
}

// A policy applies from the next call until it is deleted, and only in its own tenant.
func TestPolicyAppliesImmediately(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	other := w.NewTenant("second")
	w.NewContext(other, contexts.ContextSpec{Name: "user-pii"})
	neighbour := w.NewApplication(other, "neighbour", "user-pii")
	encrypt := func(app *entity.Application, context string) error {
		_, err := w.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(testbed.Subject(app)), &encryption.EncryptRequest{Context: context, Plaintext: []byte("p")})
		return err
	}
	for range 3 { // later iterations hit cached plans
		if err := encrypt(w.App, "user-pii"); err != nil {
			t.Fatal(err)
		}
		w.PutPolicy(policies.PolicySpec{Expression: "context.name != 'user-pii'"})
		if err := encrypt(w.App, "user-pii"); !errors.Is(err, fault.Forbidden) {
			t.Errorf("after it was saved: %v", err)
		}
		if err := encrypt(w.App, "payment-data"); err != nil {
			t.Errorf("in another context: %v", err)
		}
		if err := encrypt(neighbour, "user-pii"); err != nil {
			t.Errorf("in another tenant: %v", err)
		}
		w.PutPolicy(policies.PolicySpec{Expression: "context.name != 'user-pii'", Operations: []string{"process", "crypto.sign"}})
		if err := encrypt(w.App, "user-pii"); err != nil {
			t.Errorf("for other operations: %v", err)
		}
		w.PutPolicy(policies.PolicySpec{Expression: "operation != 'encrypt'", Operations: []string{"crypto.encrypt"}})
		if err := encrypt(w.App, "user-pii"); !errors.Is(err, fault.Forbidden) {
			t.Errorf("for this operation: %v", err)
		}
		w.DeletePolicy("p")
	}
}

// With policies in force, adding or revoking a grant takes effect on the next call.
func TestGrantsBetweenCalls(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.PutPolicy(policies.PolicySpec{Expression: "identity.team == 'blue' || context.name != 'closed'"})
	set := func(team string, contexts ...string) {
		t.Helper()
		var grants []entity.Grant
		for _, name := range contexts {
			grants = append(grants, entity.Grant{Context: name, Encrypt: true})
		}
		w.Propose(command.ChangeApplication{
			Tenant: w.Tenant, Application: w.App.ID, Team: team, Grants: grants,
			Before: w.Store.Node.View().Application(w.App.ID).Grants,
		})
	}
	for i, step := range []struct {
		team     string
		contexts []string
		want     fault.Kind
	}{
		{"red", nil, fault.Forbidden},
		{"red", []string{"closed"}, fault.Forbidden}, // by the policy
		{"blue", []string{"closed"}, fault.Unknown},
		{"blue", nil, fault.Forbidden},
		{"blue", []string{"closed"}, fault.Unknown},
	} {
		set(step.team, step.contexts...)
		if _, err := w.Encrypt("closed", "p", ""); fault.Of(err) != step.want {
			t.Errorf("step %d: %v", i, err)
		}
	}
}

// Policies see the actual size of each batch item and stream, not the declared size.
func TestPoliciesSeeSizes(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	long := testbed.Pattern(200_000)
	frame := w.EncryptStream("user-pii", long, "")
	small, large := w.MustEncrypt("user-pii", "12345", "").Ciphertext, w.MustEncrypt("user-pii", strings.Repeat("x", 2000), "").Ciphertext
	w.PutPolicy(policies.PolicySpec{Expression: "data.size <= 1000"})
	if _, err := w.Encrypt("user-pii", strings.Repeat("x", 1000), ""); err != nil {
		t.Error(err)
	}
	if _, err := w.Encrypt("user-pii", strings.Repeat("x", 1001), ""); !errors.Is(err, fault.Forbidden) {
		t.Errorf("too large: %v", err)
	}
	for name, run := range map[string]func() (encryption.BatchResult, error){
		"encrypt": func() (encryption.BatchResult, error) {
			return w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items("a", strings.Repeat("x", 1001))})
		},
		"decrypt": func() (encryption.BatchResult, error) {
			return w.Engine.Encryption.DecryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items(string(small), string(large))})
		},
		"rewrap": func() (encryption.BatchResult, error) {
			return w.Engine.Encryption.RewrapBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items(string(small), string(large))})
		},
	} {
		out, err := run()
		if err != nil || out.Items[0].Err != nil || !errors.Is(out.Items[1].Err, fault.Forbidden) || len(out.Items[1].Data) != 0 {
			t.Errorf("%s a batch: %+v, %v", name, out.Items, err)
		}
		if r := w.Audit.Last.Load(); r.Items[1].Cause != "policy" || r.Items[0].Code != "" || r.Policies != "p" {
			t.Errorf("%s a batch: recorded %+v", name, r)
		}
	}
	for _, length := range []int64{-1, 200_000, 10} {
		var out bytes.Buffer
		var info encryption.StreamInfo
		in := &encryption.StreamRequest{Context: "user-pii", Length: length}
		err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), in, bytes.NewReader(long), testbed.BeginInto(&out, &info))
		if !errors.Is(err, fault.Forbidden) || length == 200_000 && out.Len() != 0 {
			t.Errorf("a stream announced with %d bytes: %v, %d bytes came", length, err, out.Len())
		}
		if r := w.Audit.Last.Load(); r.Policies != "p" || r.Cause != "policy" {
			t.Errorf("a stream announced with %d bytes: recorded %+v", length, r)
		}
		if got, _, err := w.DecryptStream(&encryption.StreamRequest{Context: "user-pii"}, out.Bytes()); err == nil {
			t.Errorf("what was refused is whole: %d bytes", len(got))
		}
	}
	var out bytes.Buffer
	var info encryption.StreamInfo
	in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
	if err := w.Engine.Encryption.DecryptStream(t.Context(), w.Call(), in, bytes.NewReader(frame), testbed.BeginInto(&out, &info)); !errors.Is(err, fault.Forbidden) {
		t.Errorf("decrypt a stream of unknown length: %v", err)
	} else if out.Len() != 0 {
		t.Errorf("%d bytes of a stream that is too long came out", out.Len())
	}
	in = &encryption.StreamRequest{Context: "user-pii", Length: -1}
	out.Reset()
	if err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), in, bytes.NewReader([]byte("short")), testbed.BeginInto(&out, &info)); err != nil {
		t.Errorf("a short stream of unknown length: %v", err)
	}
	w.PutPolicy(policies.PolicySpec{Expression: "data.size > 3"})
	out.Reset()
	if err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), in, bytes.NewReader([]byte("short")), testbed.BeginInto(&out, &info)); err != nil {
		t.Errorf("a size that is not known yet must not count as one: %v", err)
	}
}

// Policies see the algorithm in use, not the context's default. A rewrap decrypts with the old algorithm and encrypts
// with the new one.
func TestPoliciesSeeTheAlgorithmInUse(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "mixed", Ciphers: []string{"aes"}})
	app := w.NewApplication(w.Tenant, "mixed", "mixed")
	call := func() *usecase.Call { return testbed.CallOf(testbed.Subject(app)) }
	in := encryption.EncryptRequest{Context: "mixed", Plaintext: []byte("p"), Algorithm: "AES-256-CBC"}
	old, err := w.Engine.Encryption.Encrypt(t.Context(), call(), &in)
	if err != nil {
		t.Fatal(err)
	}
	decrypt := func(frame []byte) error {
		_, err := w.Engine.Encryption.Decrypt(t.Context(), call(), &encryption.DecryptRequest{Context: "mixed", Ciphertext: frame})
		return err
	}
	rewrap := func() error {
		_, err := w.Engine.Encryption.Rewrap(t.Context(), call(), &encryption.RewrapRequest{Context: "mixed", Ciphertext: old.Ciphertext})
		return err
	}
	w.PutPolicy(policies.PolicySpec{Expression: "operation_class == 'process' || algorithm.mode == 'gcm'"})
	if _, err := w.Engine.Encryption.Encrypt(t.Context(), call(), &in); !errors.Is(err, fault.Forbidden) {
		t.Errorf("protecting with CBC: %v", err)
	}
	if err := errors.Join(decrypt(old.Ciphertext), rewrap()); err != nil {
		t.Errorf("what is there must stay readable: %v", err)
	}
	w.PutPolicy(policies.PolicySpec{Expression: "operation_class == 'protect' || algorithm.mode == 'gcm'"})
	if err := decrypt(old.Ciphertext); !errors.Is(err, fault.Forbidden) {
		t.Errorf("processing CBC: %v", err)
	}
	if err := rewrap(); !errors.Is(err, fault.Forbidden) {
		t.Errorf("rewrapping CBC: %v", err)
	}
	if _, err := w.Engine.Encryption.Encrypt(t.Context(), call(), &in); err != nil {
		t.Errorf("protecting with CBC: %v", err)
	}
}

// A policy denial is the same whether or not the frame's key exists.
func TestPolicyDenialRevealsNoKeys(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	pii := w.MustEncrypt("user-pii", "secret", "")
	unknown := testbed.Reheader(t, pii.Ciphertext, pii.KeyID, "key_user-pii_0000000000000000")
	damaged := bytes.Clone(pii.Ciphertext)
	damaged[len(damaged)-1] ^= 1
	w.PutPolicy(policies.PolicySpec{Expression: "operation != 'decrypt'"})
	var first string
	for _, frame := range [][]byte{pii.Ciphertext, unknown, damaged} {
		_, err := w.Decrypt("user-pii", frame, "")
		if !errors.Is(err, fault.Forbidden) {
			t.Fatalf("got %v, want Forbidden", err)
		}
		if first == "" {
			first = err.Error()
		}
		if r := w.Audit.Last.Load(); err.Error() != first || r.KeyID != "" {
			t.Errorf("%v, recorded %+v", err, r)
		}
	}
}

// TestPoliciesAreChecked checks that invalid policies are rejected.
func TestPoliciesAreChecked(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	bomb := strings.Repeat("[1,2,3,4,5,6,7,8,9].all(x, ", 9) + "true" + strings.Repeat(")", 9)
	for name, c := range map[string]struct {
		edit  func(*policies.PolicySpec)
		field string
	}{
		"syntax":          {func(p *policies.PolicySpec) { p.Expression = "algorithm.key_bits >=" }, "expression"},
		"unknown name":    {func(p *policies.PolicySpec) { p.Expression = "algorithm.key_bit >= 1" }, "expression"},
		"no bool":         {func(p *policies.PolicySpec) { p.Expression = "1" }, "expression"},
		"types":           {func(p *policies.PolicySpec) { p.Expression = "context.name > 1" }, "expression"},
		"empty":           {func(p *policies.PolicySpec) { p.Expression = "" }, "expression"},
		"nested loops":    {func(p *policies.PolicySpec) { p.Expression = bomb }, "expression"},
		"too long":        {func(p *policies.PolicySpec) { p.Expression = "true" + strings.Repeat(" ", rules.MaxBytes) }, "expression"},
		"unknown context": {func(p *policies.PolicySpec) { p.Contexts = []string{"user-pii", "nowhere"} }, "contexts"},
		"no operation":    {func(p *policies.PolicySpec) { p.Operations = []string{"context.create"} }, "operations"},
		"short operation": {func(p *policies.PolicySpec) { p.Operations = []string{"encrypt"} }, "operations"},
		"two lines":       {func(p *policies.PolicySpec) { p.Message = "a\r\nSet-Cookie: b" }, "message"},
		"name":            {func(p *policies.PolicySpec) { p.Name = "Not So" }, ""},
		"enforcement":     {func(p *policies.PolicySpec) { p.Enforcement = 9 }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			spec := policies.PolicySpec{Name: "p", Expression: "true"}
			c.edit(&spec)
			writes := w.Store.Writes.Load()
			_, err := w.Engine.Policies.CreatePolicy(t.Context(), w.UserCall(w.Tenant, entity.Owner), spec)
			f, ok := errors.AsType[*fault.Error](err)
			if !ok || f.Kind != fault.Malformed || c.field != "" && (len(f.Fields) != 1 || f.Fields[0].Name != c.field) {
				t.Fatalf("got %v, want Malformed (field %q)", err, c.field)
			}
			if c.field == "expression" && name == "unknown name" && !strings.Contains(f.Fields[0].Detail, "line 1, column ") {
				t.Errorf("the detail does not say where: %s", f.Fields[0].Detail)
			}
			if n := w.Store.Writes.Load() - writes; n > 2 { // the user and the session of the test itself
				t.Errorf("%d writes", n)
			}
		})
	}
}

// Policy operations are authorized by role, and other tenants' policies are invisible.
func TestPolicyRights(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	other := w.NewTenant("second")
	w.PutPolicy(policies.PolicySpec{Name: "mine", Expression: "true"})
	trial := &policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt"}
	spec := policies.PolicySpec{Name: "mine", Expression: "true"}
	for _, role := range entity.Roles {
		for action, run := range map[rbac.Action]func(c *usecase.Call) error{
			rbac.ListPolicies: func(c *usecase.Call) error { _, err := testbed.ListAll(w.Engine.Policies.Policies)(ctx, c); return err },
			rbac.ReadPolicy:   func(c *usecase.Call) error { _, err := w.Engine.Policies.Policy(ctx, c, "mine"); return err },
			rbac.TestPolicy:   func(c *usecase.Call) error { _, err := w.Engine.Policies.TestPolicy(ctx, c, trial); return err },
			rbac.ChangePolicy: func(c *usecase.Call) error { _, err := w.Engine.Policies.ChangePolicy(ctx, c, spec); return err },
			rbac.CreatePolicy: func(c *usecase.Call) error {
				_, err := w.Engine.Policies.CreatePolicy(ctx, c, policies.PolicySpec{Name: "new-" + string(role), Expression: "true"})
				return err
			},
			rbac.DeletePolicy: func(c *usecase.Call) error {
				if err := w.Engine.Policies.DeletePolicy(ctx, c, "nothing"); !errors.Is(err, fault.NotFound) {
					return err
				}
				return nil
			},
			rbac.ExplainContext: func(c *usecase.Call) error {
				_, err := w.Engine.Contexts.ExplainContext(ctx, c, contexts.DefaultContexts()[0].Layers)
				return err
			},
		} {
			err := run(w.UserCall(w.Tenant, role))
			if may := rbac.UserMay([]entity.Role{role}, action); may != (err == nil) || !may && !errors.Is(err, fault.Forbidden) {
				t.Errorf("%s, %s: got %v, want allowed = %v, and Forbidden on denial", role, action, err, may)
			}
			if r := w.Audit.Last.Load(); r.Action != string(action) || err != nil && r.Result != audit.Denied {
				t.Errorf("%s, %s: recorded %+v", role, action, r)
			}
		}
	}
	stranger := func() *usecase.Call { return w.UserCall(other, entity.Owner) }
	if _, err := w.Engine.Policies.Policy(ctx, stranger(), "mine"); !errors.Is(err, fault.NotFound) {
		t.Errorf("read: %v", err)
	}
	if _, err := w.Engine.Policies.ChangePolicy(ctx, stranger(), spec); !errors.Is(err, fault.NotFound) {
		t.Errorf("change: %v", err)
	}
	if err := w.Engine.Policies.DeletePolicy(ctx, stranger(), "mine"); !errors.Is(err, fault.NotFound) {
		t.Errorf("delete: %v", err)
	}
	if list, err := testbed.ListAll(w.Engine.Policies.Policies)(ctx, stranger()); err != nil || len(list) != 0 {
		t.Errorf("list: %v, %v", list, err)
	}
	if _, err := testbed.ListAll(w.Engine.Policies.Policies)(ctx, w.Call()); !errors.Is(err, fault.Forbidden) {
		t.Errorf("an application lists: %v", err)
	}
}

// TestPolicyTrial compares the result of a trial with the outcome of the real operation.
func TestPolicyTrial(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.PutPolicy(policies.PolicySpec{Name: "small", Expression: "data.size <= 10", Message: "too large"})
	w.PutPolicy(policies.PolicySpec{Name: "soft", Expression: failingRule, Enforcement: entity.EnforceWarn})
	w.PutPolicy(policies.PolicySpec{Name: "elsewhere", Expression: "false", Contexts: []string{"legacy"}})
	try := func(in policies.PolicyTrial) (policies.PolicyVerdict, error) {
		return w.Engine.Policies.TestPolicy(t.Context(), w.UserCall(w.Tenant, entity.Viewer), &in)
	}
	for size, allowed := range map[int]bool{10: true, 11: false} {
		got, err := try(policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt", Application: w.App.ID, Bytes: size})
		_, really := w.Encrypt("user-pii", strings.Repeat("x", size), "")
		if err != nil || got.Allowed != allowed || (really == nil) != allowed || got.Algorithm != "AES-256-GCM" || len(got.Decisions) != 2 {
			t.Fatalf("%d bytes: %+v, %v; really %v", size, got, err, really)
		}
		soft, small := got.Decisions[0], got.Decisions[1] // static policies are evaluated first
		if small.Policy != "small" || small.Met != allowed || (small.Message == "") != allowed ||
			soft.Policy != "soft" || soft.Met || soft.Error == "" || strings.Join(got.Warnings, "") != "policy soft" {
			t.Errorf("%d bytes: %+v", size, got)
		}
	}
	for name, c := range map[string]struct {
		in      policies.PolicyTrial
		allowed bool
		reason  string
	}{
		"a rule to try":     {policies.PolicyTrial{Context: "payment-data", Operation: "crypto.encrypt", Expression: "context.name != 'payment-data'"}, false, ""},
		"not granted":       {policies.PolicyTrial{Context: "closed", Operation: "crypto.decrypt", Application: w.App.ID}, false, "no grant"},
		"another algorithm": {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt", Algorithm: "AES-128-GCM"}, false, "does not allow"},
		"reads another":     {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.decrypt", Algorithm: "AES-128-GCM"}, true, ""},
		"a stream":          {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt-stream"}, true, ""},
		"no stream":         {policies.PolicyTrial{Context: "legacy", Operation: "crypto.encrypt-stream"}, false, "format 4"},
		"a key":             {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.sign", Algorithm: "Ed25519"}, true, ""},
		"elsewhere":         {policies.PolicyTrial{Context: "legacy", Operation: "crypto.encrypt"}, false, ""},
	} {
		got, err := try(c.in)
		if err != nil || got.Allowed != c.allowed || !strings.Contains(got.Reason, c.reason) || (c.reason == "") != (got.Reason == "") {
			t.Errorf("%s: got %+v, %v, want Allowed = %v and reason %q", name, got, err, c.allowed, c.reason)
		}
	}
	for name, c := range map[string]struct {
		in   policies.PolicyTrial
		want fault.Kind
	}{
		"operation":   {policies.PolicyTrial{Context: "user-pii", Operation: "context.create"}, fault.Malformed},
		"algorithm":   {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt", Algorithm: "DES"}, fault.Malformed},
		"of a key":    {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt", Algorithm: "Ed25519"}, fault.Malformed},
		"none":        {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.sign"}, fault.Malformed},
		"expression":  {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt", Expression: "1"}, fault.Malformed},
		"size":        {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt", Bytes: -1}, fault.Malformed},
		"context":     {policies.PolicyTrial{Context: "nowhere", Operation: "crypto.encrypt"}, fault.NotFound},
		"application": {policies.PolicyTrial{Context: "user-pii", Operation: "crypto.encrypt", Application: "app_x"}, fault.NotFound},
	} {
		if _, err := try(c.in); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// Every default policy can be saved, and none blocks a plain context.
func TestDefaultPolicies(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	list, err := w.Engine.Policies.DefaultPolicies(t.Context(), w.UserCall(w.Tenant, entity.Viewer))
	if err != nil || len(list) != 7 {
		t.Fatalf("%d defaults, %v", len(list), err)
	}
	for _, spec := range list {
		w.PutPolicy(spec)
	}
	w.MustEncrypt("user-pii", "p", "")
	if r := w.Audit.Last.Load(); r.Policies != "" {
		t.Errorf("not met: %s", r.Policies)
	}
	admin := w.UserCall(w.Tenant, entity.Admin)
	spec := list[0]
	spec.Enforcement, spec.Disabled = entity.EnforceWarn, true
	info, err := w.Engine.Policies.ChangePolicy(t.Context(), admin, spec)
	if err != nil || len(info.Warnings) != 2 || !strings.Contains(info.Warnings[0], "to warn from enforce") {
		t.Errorf("weakened: %+v, %v", info, err)
	}
	if stored := w.Store.Node.View().Tenant(w.Tenant).Policy(spec.Name); stored.Status != entity.Disabled || stored.CreatedAt == 0 {
		t.Errorf("stored: %+v", stored)
	}
}

// Rules and algorithm policies use the same cipher and mode names.
func TestRulesSeeRows(t *testing.T) {
	t.Parallel()
	for _, row := range algs.Rows() {
		if a := rules.AlgorithmOf(row); a.Cipher != row.Cipher() || a.Mode != row.Mode() {
			t.Errorf("%s: rules see %s, %s", row.Name, a.Cipher, a.Mode)
		}
	}
}

func TestPolicyRejectsLongContextName(t *testing.T) {
	t.Parallel()
	w, name := testbed.New(t), strings.Repeat("a", 65)
	w.Check(testbed.ErrorOf(w.Engine.Contexts.CreateContext(t.Context(), w.Owner(), contexts.ContextSpec{Name: name})))
	spec := policies.PolicySpec{Name: "long", Expression: "true", Enforcement: entity.EnforceNone, Contexts: []string{name}}
	_, err := w.Engine.Policies.CreatePolicy(t.Context(), w.Owner(), spec)
	if f, ok := errors.AsType[*fault.Error](err); !ok || len(f.Fields) != 1 || !strings.Contains(f.Fields[0].Detail, "context.name") {
		t.Errorf("got %v, want advice to use context.name", err)
	}
}
