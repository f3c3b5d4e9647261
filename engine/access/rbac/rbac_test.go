package rbac

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// actions are all actions, and one that is not in the table.
var actions = append(All(), "unknown")

// TestRoles pins the role/action matrix in a golden file so that permission changes show up in review.
func TestRoles(t *testing.T) {
	testenv.Generator(t)
	var b strings.Builder
	for _, a := range slices.Compact(slices.Sorted(slices.Values(actions))) {
		fmt.Fprintf(&b, "%-28s", a)
		for _, r := range entity.Roles {
			mark := "-"
			switch roles := []entity.Role{r}; {
			case OnlyOwnApplications(roles, a):
				mark = "own"
			case UserMay(roles, a):
				mark = string(r)
			}
			fmt.Fprintf(&b, " %-9s", mark)
		}
		b.WriteString("\n")
	}
	table := regexp.MustCompile(` +\n`).ReplaceAllString(b.String(), "\n")
	const path = "testdata/roles.golden"
	if testenv.Generating() {
		if err := os.WriteFile(path, []byte(table), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if table != string(want) {
		t.Errorf("%s is stale; run 'make generate' and review the diff", path)
	}
	if UserMay(nil, ListContexts) || UserMay([]entity.Role{"unknown"}, ListContexts) {
		t.Error("a user without a known role may list contexts")
	}
}

// TestRoleAssignment checks which roles can assign and revoke each role.
func TestRoleAssignment(t *testing.T) {
	may := map[entity.Role][]entity.Role{
		entity.Admin:    {entity.Viewer, entity.Developer},
		entity.Owner:    {entity.Viewer, entity.Developer, entity.Admin, entity.Owner},
		entity.Operator: {entity.Operator, entity.Auditor, entity.Backup},
	}
	for _, by := range entity.Roles {
		for _, r := range append(slices.Clone(entity.Roles), "unknown") {
			if got := MayAssign([]entity.Role{by}, r); got != slices.Contains(may[by], r) {
				t.Errorf("%s gives %s: %v", by, r, got)
			}
		}
	}
}

func TestAppliance(t *testing.T) {
	may := []Action{
		CreateCluster, CreateTenant, CreateContext, CreateApplication, CreateUser, IssueToken, RotateContext, RotateKey, PurgeTenant,
		ShredVersion, MergeUsage, CreatePolicy, UpdateMember, CreateBackup, RehearseBackup, RecoverAccess,
		SetCustodians, RotateMasterKey, InviteMember, AddClientKey, IssueOpaqueToken, EnrollKMIPClient, RenewKMIPClient,
		MoveMasterKey, ActivateMasterKey, PurgeHSMKeys, CreateSecretStore, ShredSecrets, ExpireKMIPLocks,
		MarkDeparted, MarkReturned, EndOverlap, ChangeDualControl, FinalizeVersion,
	}
	for _, a := range actions {
		if got := ApplianceMay(a); got != slices.Contains(may, a) {
			t.Errorf("%s: ApplianceMay = %v, want %v", a, got, !got)
		}
	}
}

// TestApplicationNeeds lists the grant that each action requires.
func TestApplicationNeeds(t *testing.T) {
	protect := []Action{Encrypt, EncryptStream, EncryptBatch, DataKey, DataKeyWrapped, MessageKey, Sign, MAC, MACBatch, KeyEncrypt}
	process := []Action{Decrypt, DecryptStream, DecryptBatch, Decapsulate, Agree, KeyDecrypt}
	either := []Action{Verify, VerifyMAC, Encapsulate, ReadKey, ReadTransitKey, ListSigningObjects}
	both := []Action{Rewrap, RewrapBatch, OpenMessageKey}
	managing := []Action{CreateTransitKey, RotateTransitKey, ConfigureTransitKey, TrimTransitKey, DeleteTransitKey, ReadTransitKey, ReadKey, ListSigningObjects}
	free := []Action{ReadOwnApplication, LookUpToken, RenewToken, CreateChildToken, ListContexts, ListKeys, ListTransitKeys, ListAlgorithms, ReadFIPS, ReadOverview, ProveAudit, Hash, DeriveKey, Random, HashPassword, VerifyPassword, VerifyToken}
	signing := []Action{ListSigningObjects, LabelSigningObject, DeleteSigningObject, StoreCertificate, StoreCertificateChain, CreateSigningKey}
	signer := &entity.Application{SigningGrants: []entity.SigningGrant{{Context: "c"}}}
	for _, a := range actions {
		if ApplicationMay(&Subject{}, signer, a, "c") != slices.Contains(slices.Concat(signing, free), a) ||
			ApplicationMay(&Subject{AllowedContexts: []string{"d"}}, signer, a, "c") != slices.Contains(free, a) ||
			ApplicationMay(&Subject{}, signer, a, "d") != slices.Contains(free, a) {
			t.Errorf("%s is decided wrongly for a signing grant", a)
		}
		for _, g := range []entity.Grant{{}, {Encrypt: true}, {Decrypt: true}, {Encrypt: true, Decrypt: true}} {
			want := slices.Contains(protect, a) && g.Encrypt || slices.Contains(process, a) && g.Decrypt ||
				slices.Contains(either, a) && (g.Encrypt || g.Decrypt) || slices.Contains(both, a) && g.Encrypt && g.Decrypt ||
				slices.Contains(free, a)
			g.Context = "c"
			app := &entity.Application{Grants: []entity.Grant{g}}
			if got := ApplicationMay(&Subject{}, app, a, "c"); got != want {
				t.Errorf("%s with %+v: %v", a, g, got)
			}
			for _, manage := range []bool{false, true} {
				p := entity.PrefixGrant{Prefix: "c", Encrypt: g.Encrypt, Decrypt: g.Decrypt, Manage: manage}
				app = &entity.Application{PrefixGrants: []entity.PrefixGrant{p}}
				if got := ApplicationMay(&Subject{}, app, a, "c-1"); got != (want || manage && slices.Contains(managing, a)) {
					t.Errorf("%s with %+v: %v", a, p, got)
				}
				if ApplicationMay(&Subject{}, app, a, "C-1") != slices.Contains(free, a) {
					t.Errorf("%s with %+v is allowed outside the prefix", a, p)
				}
			}
		}
	}
}

func TestSecretGrants(t *testing.T) {
	app := &entity.Application{SecretGrants: []entity.SecretGrant{
		{Store: "kv", Path: "shop/*", Read: true}, {Store: "kv", Path: "inbox/today", Write: true},
	}}
	for _, c := range []struct {
		action      Action
		store, path string
		want        bool
	}{
		{ReadSecret, "kv", "shop/db/main", true}, {WriteSecret, "kv", "shop/db", false}, {DestroySecret, "kv", "shop/db", false},
		{ReadSecret, "kv", "shop", false}, {ReadSecret, "kv", "shopping", false}, {ReadSecret, "kv2", "shop/db", false},
		{WriteSecret, "kv", "inbox/today", true}, {ReadSecret, "kv", "inbox/today", false},
		{WriteSecret, "kv", "inbox/today/x", false}, {ReadSecretMetadata, "kv", "inbox/today", true},
		{ReadSecretMetadata, "kv", "inbox", false}, {ListSecrets, "kv", "", true}, {ListSecrets, "kv", "inbox/", true},
		{ListSecrets, "kv", "shop/db/", true}, {ListSecrets, "kv", "in/", false}, {ListSecrets, "kv2", "", false},
		{ReadSecret, "kv", "inbox/", false}, {Decrypt, "kv", "shop/db", false},
	} {
		target := entity.Target{Store: c.store, Path: c.path}
		if got := ApplicationMayTarget(&Subject{}, app, c.action, target); got != c.want {
			t.Errorf("%s on %+v: %v", c.action, target, got)
		}
		if ApplicationMayTarget(&Subject{AllowedContexts: []string{"c"}}, app, c.action, target) {
			t.Errorf("%s on %+v is allowed with a token that is restricted to contexts", c.action, target)
		}
	}
	if !ApplicationMayAnywhere(&Subject{}, app, WriteSecret) || ApplicationMayAnywhere(&Subject{}, app, Encrypt) {
		t.Error("ApplicationMayAnywhere does not follow the secret grants")
	}
}

func TestAlgorithmPolicy(t *testing.T) {
	row := func(name algs.Name) algs.Row {
		r, ok := algs.Lookup(name)
		if !ok {
			t.Fatalf("%s is not known", name)
		}
		return r
	}
	type c = entity.Context
	tests := []struct {
		name            string
		context         c
		algorithm       algs.Name
		allowed, warned bool
	}{
		{"its own", c{Algorithm: algs.AES256GCM}, algs.AES256GCM, true, false},
		{"another", c{Algorithm: algs.AES256GCM}, algs.AES256CCM, false, false},
		{"listed", c{Algorithm: algs.AES256GCM, Allowed: []algs.Name{algs.AES256CCM}}, algs.AES256CCM, true, false},
		{"none: another", c{Algorithm: algs.AES256GCM, Enforcement: entity.EnforceNone}, algs.AES128GCM, true, false},
		{"warn: another", c{Algorithm: algs.AES256GCM, Enforcement: entity.EnforceWarn}, algs.AES128GCM, true, true},
		{"warn: listed", c{Algorithm: algs.AES256GCM, Enforcement: entity.EnforceWarn, Allowed: []algs.Name{algs.AES128GCM}}, algs.AES128GCM, true, false},
		{"listed, too weak", c{Algorithm: algs.AES256GCM, Allowed: []algs.Name{algs.AES128GCM}, MinimumBits: 256}, algs.AES128GCM, false, false},
		{"listed, not quantum-safe", c{Algorithm: algs.AES256GCM, Allowed: []algs.Name{algs.AES128GCM}, QuantumSafe: true}, algs.AES128GCM, false, false},
		{"by cipher", c{Algorithm: algs.AES256GCM, Ciphers: []string{"AES"}}, algs.AES256CBC, true, false},
		{"by mode", c{Algorithm: algs.AES256GCM, Modes: []string{"gcm", "ccm"}}, algs.AES256CCM, true, false},
		{"by mode, added and weaker", c{Algorithm: algs.AES256GCM, Modes: []string{"cbc"}}, algs.AES128CBC, false, false},
		{"by mode, added and as strong", c{Algorithm: algs.AES128GCM, Modes: []string{"cbc"}}, algs.AES128CBC, true, false},
		{"listed, added", c{Algorithm: algs.AES256GCM, Allowed: []algs.Name{algs.AES128CBC}}, algs.AES128CBC, true, false},
		{"by both", c{Algorithm: algs.AES256GCM, Ciphers: []string{"AES"}, Modes: []string{"gcm"}}, algs.AES192GCM, true, false},
		{"another cipher", c{Algorithm: algs.AES256GCM, Ciphers: []string{"AES"}}, algs.ChaCha20Poly1305, false, false},
		{"another mode", c{Algorithm: algs.AES256GCM, Ciphers: []string{"AES"}, Modes: []string{"gcm"}}, algs.AES256CCM, false, false},
		{"listed, of another cipher", c{Algorithm: algs.AES256GCM, Ciphers: []string{"AES"}, Allowed: []algs.Name{algs.ChaCha20Poly1305}}, algs.ChaCha20Poly1305, false, false},
		{"not listed, of the cipher", c{Algorithm: algs.AES256GCM, Ciphers: []string{"AES"}, Allowed: []algs.Name{algs.AES256CCM}}, algs.AES256CTR, false, false},
		{"its own, of another cipher", c{Algorithm: algs.AES256GCM, Ciphers: []string{"ChaCha20"}}, algs.AES256GCM, false, false},
		{"warn: another mode", c{Algorithm: algs.AES256GCM, Modes: []string{"gcm"}, Enforcement: entity.EnforceWarn}, algs.AES256CBC, true, true},
		{"a hybrid by cipher and mode", c{Algorithm: algs.X25519MLKEM768AES256GCM, Ciphers: []string{"AES"}, Modes: []string{"gcm"}}, algs.X25519MLKEM768AES256GCM, true, false},
		{"unknown enforcement", c{Algorithm: algs.AES256GCM, Enforcement: 9}, algs.AES256CCM, false, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			warning, allowed := CheckAlgorithm(&tt.context, row(tt.algorithm))
			if allowed != tt.allowed || (warning != "") != tt.warned {
				t.Errorf("allowed %v, warning %q", allowed, warning)
			}
		})
	}
}

func TestApplications(t *testing.T) {
	app := &entity.Application{Grants: []entity.Grant{
		{Context: "both", Encrypt: true, Decrypt: true}, {Context: "in", Encrypt: true}, {Context: "out", Decrypt: true}, {Context: "neither"},
	}}
	cases := []struct {
		name     string
		narrowed []string
		action   Action
		context  string
		want     bool
	}{
		{"granted", nil, Encrypt, "both", true},
		{"granted, decrypt", nil, Decrypt, "both", true},
		{"encrypt only", nil, Decrypt, "in", false},
		{"decrypt only", nil, Encrypt, "out", false},
		{"neither", nil, Encrypt, "neither", false},
		{"not granted", nil, Encrypt, "other", false},
		{"narrowed to it", []string{"both"}, Encrypt, "both", true},
		{"narrowed to another", []string{"in"}, Encrypt, "both", false},
		{"narrowed to nothing", []string{}, Encrypt, "both", false},
		{"token does not widen", []string{"other"}, Encrypt, "other", false},
		{"not an action on data", nil, RotateContext, "both", false},
		{"unknown action", nil, "unknown", "both", false},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if got := ApplicationMay(&Subject{AllowedContexts: c.narrowed}, app, c.action, c.context); got != c.want {
				t.Fatalf("ApplicationMay = %v, want %v", got, c.want)
			}
		})
	}
}

// Only administrators can exempt an application from a safeguard.
func TestMayExempt(t *testing.T) {
	for _, r := range entity.Roles {
		if got, want := MayExempt([]entity.Role{r}), r == entity.Admin || r == entity.Owner; got != want {
			t.Errorf("%s: MayExempt = %v, want %v", r, got, want)
		}
	}
}

// Every write action appears in searches for changes unless it is explicitly excluded.
func TestEveryWriteIsClassified(t *testing.T) {
	testenv.Convention(t)
	others := map[Action]bool{"unknown": true}
	for _, a := range slices.Concat(withTrait(signIn), []Action{
		EndSession, DecideDevice, Logout, BeginSignIn, BeginPasskeyLogin, CreateDevice, IssueToken, RefreshToken, TokenLogin, RenewToken, CreateChildToken,
		CreateImport, DropImport, CreateBackup, RehearseBackup, MergeUsage, UpdateMember, MoveMasterKey, Request,
		KMIPEncrypt, KMIPDecrypt, CreateCertificateRequest,
	}) {
		others[a] = true
	}
	for _, a := range actions {
		exempt := others[a] || a.Event() == EventRead || strings.HasPrefix(string(a), "crypto.")
		if !exempt && !slices.Contains(MutatingNames(), string(a)) {
			t.Errorf("%s: mark it as mutating in actions.go, or add it to the others here", a)
		}
	}
}
