package transit_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
	"cryptoserve/tools/dev/testenv"
)

func TestRebuiltSiteReusesNoVersionNumber(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), testbed.NewRecoveryFixture(t)
	database := lost.SecretWriter("first")
	lost.CreateTransitKey(transit.KeySpec{Name: "t-aes"})
	lost.CreateTransitKey(transit.KeySpec{Name: "t-pair", Type: entity.TransitEd25519})
	lost.CreateSigningKey("invoices")
	backup := lost.Create("local").Backup
	nextNumbers := func(k *testbed.BackupFixture) map[string]uint32 {
		written, err := k.Engine.Secrets.WriteSecret(ctx, k.ApplicationCall(database), testbed.StoredSecret, []byte("next"), nil)
		k.Check(err)
		k.Check(testbed.Second(k.Engine.NamedKeys.RotateKey(ctx, k.Owner(), "invoices")))
		numbers := map[string]uint32{
			"secret": written.Number, "context": k.Rotate("user-pii").Version.Number,
			"named key": k.Store.View().Tenant(k.Tenant).NamedKey("invoices").Versions,
		}
		for _, name := range []string{"t-aes", "t-pair"} {
			info, err := k.Engine.Transit.RotateKey(ctx, k.Call(), name)
			k.Check(err)
			numbers[name] = info.Latest()
		}
		return numbers
	}
	used, rebuilt := nextNumbers(lost), lost.RebuildSite(backup)
	first, following := nextNumbers(rebuilt), nextNumbers(rebuilt)
	for name, number := range used {
		if number != 2 || first[name] <= 10_000 || following[name] != first[name]+1 {
			t.Errorf("%s: the lost site used %d, and the rebuilt one %d and %d", name, number, first[name], following[name])
		}
	}
}

func TestSecretWithVersionGap(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), testbed.NewRecoveryFixture(t)
	database := lost.SecretWriter("first")
	k := lost.RebuildSite(lost.Create("local").Backup)
	write := func(value string, cas uint32) (uint32, error) {
		v, err := k.Engine.Secrets.WriteSecret(ctx, k.ApplicationCall(database), testbed.StoredSecret, []byte(value), &cas)
		return v.Number, err
	}
	k.WantSecret(database, testbed.StoredSecret, 0, "first")
	next, err := write("second", 1)
	k.Check(err)
	for _, skipped := range []uint32{2, next - 1, next + 1} {
		if _, err := k.Engine.Secrets.ReadSecret(ctx, k.ApplicationCall(database), testbed.StoredSecret, skipped); !errors.Is(err, secrets.ErrNoSecret) {
			t.Errorf("version %d: %v", skipped, err)
		}
		if _, err := write("stale", skipped); !errors.Is(err, secrets.ErrCAS) {
			t.Errorf("check-and-set with version %d: %v", skipped, err)
		}
	}
	k.Check(testbed.Second(write("third", next)))
	k.WantSecret(database, testbed.StoredSecret, 1, "first")
	k.WantSecret(database, testbed.StoredSecret, next, "second")
	k.WantSecret(database, testbed.StoredSecret, 0, "third")
	m, err := k.Engine.Secrets.SecretMetadata(ctx, k.ApplicationCall(database), testbed.StoredSecret)
	if err != nil {
		t.Fatal(err)
	}
	if versions := slices.Collect(m.Versions); m.Oldest != 1 || m.Current != next+1 || len(versions) != 3 || versions[1].Number != next {
		t.Errorf("metadata is %+v with the versions %+v", m, versions)
	}
}

func TestErasedSecretVersionIsNotAGap(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), testbed.NewRecoveryFixture(t)
	database := lost.SecretWriter("first")
	lost.Check(testbed.Second(lost.Engine.Secrets.WriteSecret(ctx, lost.ApplicationCall(database), testbed.StoredSecret, []byte("second"), nil)))
	lost.Check(testbed.Second(lost.Engine.Secrets.DestroySecret(ctx, lost.ApplicationCall(database), testbed.StoredSecret, secrets.Destruction{Versions: []uint32{1}})))
	lost.Clock.Store(int64(8 * testbed.Day))
	lost.MustRunTasks()
	k := lost.RebuildSite(lost.Create("local").Backup)
	if _, err := k.Engine.Secrets.ReadSecret(ctx, k.ApplicationCall(database), testbed.StoredSecret, 1); !errors.Is(err, secrets.ErrUnreadable) {
		t.Errorf("reading the erased version: %v, want %v", err, secrets.ErrUnreadable)
	}
}

func TestTransitKeyWithVersionGap(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), testbed.NewRecoveryFixture(t)
	lost.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	old, backup := lost.TransitSealed(transit.Request{Key: "t-key"}), lost.Create("local").Backup
	lost.Rotate("t-key")
	unknown := lost.TransitSealed(transit.Request{Key: "t-key"})

	k := lost.RebuildSite(backup)
	info, err := k.Engine.Transit.RotateKey(ctx, k.Call(), "t-key")
	if err != nil || len(info.Versions) != 2 {
		t.Fatalf("got %+v, %v, want 2 versions", info, err)
	}
	testbed.WantError(t, testbed.Second(k.TransitDecrypt(unknown)), fault.DecryptFailed, "")
	if _, err := k.TransitEncrypt(transit.Request{Key: "t-key", Version: 2}); fault.Of(err) != fault.KeyState {
		t.Errorf("encryption with a skipped version: %v", err)
	}
	rewrapped, err := k.Engine.Transit.Rewrap(ctx, k.Call(), &old)
	if err != nil || !bytes.HasPrefix(rewrapped.Data, fmt.Appendf(nil, "vault:v%d:", info.Latest())) {
		t.Fatalf("rewrapped to %q, %v", rewrapped.Data, err)
	}
	for _, minimum := range []uint32{2, info.Latest()} { // inside and above the gap
		if info, err := k.ConfigureTransitKey("t-key", transit.KeyConfig{MinDecryptionVersion: &minimum}); err != nil ||
			len(info.Versions) != 1 {
			t.Fatalf("minimum %d: %+v, %v", minimum, info, err)
		}
		if testbed.Second(k.TransitDecrypt(old)) == nil {
			t.Errorf("version 1 decrypts with minimum %d", minimum)
		}
		k.Check(testbed.Second(k.TransitDecrypt(transit.Request{Key: "t-key", Data: rewrapped.Data})))
	}
}

// Vault dictates the numbers of imported versions, so an import may use reserved numbers.
func TestTransitImportWithVersionGap(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx, lost := t.Context(), testbed.NewRecoveryFixture(t)
	types := map[string]entity.TransitType{"t-aes": entity.TransitAES256, "t-pair": entity.TransitEd25519}
	create, wrap := enginetest.HostImport(t, testbed.SharedHSM, lost.Tenant, lost.Now())
	lost.Propose(create)
	for name, keyType := range types {
		in := testbed.ImportFixture{Fixture: lost.Fixture, Wrap: wrap}.Request(name, keyType, 2, 2)
		lost.Check(testbed.Second(lost.Engine.Transit.ImportKey(ctx, lost.UserNamed(name, entity.Owner), in)))
	}
	k := lost.RebuildSite(lost.Create("local").Backup)
	w := testbed.ImportFixture{Fixture: k.Fixture, Wrap: wrap}
	w.Propose(create)
	for name, keyType := range types {
		w.Imports(w.Request(name, keyType, 2, 3), "{false [3] [2] [] 2}")
		rotated, err := w.Engine.Transit.RotateKey(ctx, w.Call(), name)
		w.Check(err)

		w.Rejects(w.Request(name, keyType, 4, 5), fault.Conflict, "still contains version 3")
		in := w.Request(name, keyType, 1, 5)
		in.Minimum = 5
		w.Imports(in, "{false [4 5] [2 3] [1] 2}")
		w.Imports(in, "{false [] [2 3 4 5] [1] 2}")
		if info, err := w.Engine.Transit.ReadKey(ctx, w.Call(), name); err != nil || info.ActiveKey() != rotated.ActiveKey() ||
			w.Stored(in, 5).State != keys.Deactivated || w.Stored(in, info.Latest()).State != keys.Active {
			t.Errorf("%s: filling the gap changed the active version: %+v, %v", name, info, err)
		}
	}
	if found, err := k.Engine.Backups.RehearseBackup(ctx, k.OperatorCall(), k.Create("local").Backup, backups.RestoreSpec{}); err != nil || found.Report.ProblemCount > 0 {
		t.Errorf("got %+v, %v, want a rehearsal without problems", found, err)
	}
}

// A rebuilt site may reuse the name of a lost secret or key. A newer backup of the lost site then restores the secret
// under another path, and the key as a namesake of the current one. The test changes the HSM's master keys.
func TestRestoreBesideReusedNames(t *testing.T) {
	testenv.Slow(t)
	ctx, lost := t.Context(), testbed.NewRecoveryFixture(t)
	database, ref := lost.SecretWriter("first"), secrets.Ref{Store: testbed.StoredSecret.Store, Path: "late"}
	signer := lost.NewApplication(lost.Tenant, "signer", "user-pii")
	older := lost.Create("local").Backup
	reuse := func(k *testbed.BackupFixture, value string) *keyops.VerifyRequest {
		k.Check(testbed.Second(k.Engine.Secrets.WriteSecret(ctx, k.ApplicationCall(database), ref, []byte(value), nil)))
		k.CreateSigningKey("late")
		in := keyops.SignRequest{Key: "late", Message: []byte(value)}
		signed, err := k.Engine.KeyOps.Sign(ctx, k.ApplicationCall(signer), &in)
		k.Check(err)
		return &keyops.VerifyRequest{SignRequest: in, Signature: signed.Signature}
	}
	signatures := []*keyops.VerifyRequest{reuse(lost, "lost")}
	created := lost.Store.View().Tenant(lost.Tenant).Secret(ref.Store, ref.Path).CreatedAt
	newer := lost.Create("local").Backup
	k := lost.RebuildSite(older, func(c *engine.Config) { c.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
	k.Check(k.Engine.Backups.DismissBackup(ctx, k.OperatorCall(), newer, "frees its names"))
	signatures = append(signatures, reuse(k, "current"))
	k.Check(testbed.Second(k.Restore(newer, backups.RestoreSpec{NewCluster: true, Force: true})))

	for _, in := range signatures {
		if out, err := k.Engine.KeyOps.Verify(ctx, k.ApplicationCall(signer), in); err != nil || !out.Valid {
			t.Errorf("the signature of the %s key is invalid: %v", in.Message, err)
		}
	}
	beside := secrets.Ref{Store: ref.Store, Path: "late.restored-" + time.UnixMilli(created).UTC().Format("20060102T150405.000")}
	k.WantSecret(database, ref, 0, "current")
	k.WantSecret(database, beside, 0, "lost")

	k.RotatesMasterKeys()
	k.AddSelf("node_9", k.Store.View().Cluster().ProtocolVersion())
	k.Check(testbed.Second(k.Engine.MasterKeys.RotateMasterKey(ctx, testbed.Forced(k.OperatorCall()), masterkeys.RotationSpec{})))
	for range 3 {
		k.SkipAhead(time.Minute) // the retry backoff
		k.Engine.MasterKeys.ReconcileMasterKeys(ctx)
	}
	k.MustRunTasks()
	if !slices.ContainsFunc(k.Store.View().Tenant(k.Tenant).SecretVersions(beside.Store, beside.Path), func(v *entity.SecretVersion) bool {
		generation, _ := keys.SealedUnder(v.Sealed)
		return generation == 2
	}) {
		t.Fatal("the restored secret was not re-encrypted")
	}
	k.Restart()
	k.WantSecret(database, beside, 0, "lost")
}
