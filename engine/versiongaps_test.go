package engine_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/secrets"
)

// A recovery reserves version numbers, so the numbers of a key or secret can have gaps.

// createSigningKey creates a named key in the context "user-pii". Unlike newKey, it does not depend on the
// session of "owner", which a site restore drops.
func (w *fixture) createSigningKey(name string) {
	w.t.Helper()
	spec := engine.KeySpec{Name: name, Context: "user-pii", Algorithm: string(algs.Ed25519), Protection: keys.Host}
	w.check(second(w.engine.CreateKey(w.t.Context(), w.userNamed("creator-"+name, entity.Owner), spec)))
}

// secretWriter is like writeSecret, but returns the application.
func (w *fixture) secretWriter(value string) *entity.Application {
	w.t.Helper()
	id := w.writeSecret(value)().Subject.ID
	return w.store.View().Application(id)
}

// wantSecret checks the value of a version of a secret.
func (w *fixture) wantSecret(app *entity.Application, ref secrets.Ref, version uint32, want string) {
	w.t.Helper()
	if v, err := w.engine.ReadSecret(w.t.Context(), w.applicationCall(app), ref, version); err != nil || string(v.Data.Reveal()) != want {
		w.t.Errorf("version %d of %s is not %q: %v", version, ref.Path, want, err)
	}
}

func TestRebuiltSiteReusesNoVersionNumber(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), newRecoveryFixture(t)
	database := lost.secretWriter("first")
	lost.createTransitKey(engine.TransitKeySpec{Name: "t-aes"})
	lost.createTransitKey(engine.TransitKeySpec{Name: "t-pair", Type: entity.TransitEd25519})
	lost.createSigningKey("invoices")
	backup := lost.create("local").Backup
	nextNumbers := func(k *backupFixture) map[string]uint32 {
		written, err := k.engine.WriteSecret(ctx, k.applicationCall(database), storedSecret, []byte("next"), nil)
		k.check(err)
		k.check(second(k.engine.RotateKey(ctx, k.owner(), "invoices")))
		numbers := map[string]uint32{
			"secret": written.Number, "context": k.rotate("user-pii").Version.Number,
			"named key": k.store.View().Tenant(k.tenant).NamedKey("invoices").Versions,
		}
		for _, name := range []string{"t-aes", "t-pair"} {
			info, err := k.engine.RotateTransitKey(ctx, k.call(), name)
			k.check(err)
			numbers[name] = info.Latest()
		}
		return numbers
	}
	used, rebuilt := nextNumbers(lost), lost.rebuildSite(backup)
	first, following := nextNumbers(rebuilt), nextNumbers(rebuilt)
	for name, number := range used {
		if number != 2 || first[name] <= 10_000 || following[name] != first[name]+1 {
			t.Errorf("%s: the lost site used %d, and the rebuilt one %d and %d", name, number, first[name], following[name])
		}
	}
}

func TestSecretWithVersionGap(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), newRecoveryFixture(t)
	database := lost.secretWriter("first")
	k := lost.rebuildSite(lost.create("local").Backup)
	write := func(value string, cas uint32) (uint32, error) {
		v, err := k.engine.WriteSecret(ctx, k.applicationCall(database), storedSecret, []byte(value), &cas)
		return v.Number, err
	}
	k.wantSecret(database, storedSecret, 0, "first")
	next, err := write("second", 1)
	k.check(err)
	for _, skipped := range []uint32{2, next - 1, next + 1} {
		if _, err := k.engine.ReadSecret(ctx, k.applicationCall(database), storedSecret, skipped); !errors.Is(err, secrets.ErrNoSecret) {
			t.Errorf("version %d: %v", skipped, err)
		}
		if _, err := write("stale", skipped); !errors.Is(err, secrets.ErrCAS) {
			t.Errorf("check-and-set with version %d: %v", skipped, err)
		}
	}
	k.check(second(write("third", next)))
	k.wantSecret(database, storedSecret, 1, "first")
	k.wantSecret(database, storedSecret, next, "second")
	k.wantSecret(database, storedSecret, 0, "third")
	m, err := k.engine.SecretMetadata(ctx, k.applicationCall(database), storedSecret)
	if err != nil {
		t.Fatal(err)
	}
	if versions := slices.Collect(m.Versions); m.Oldest != 1 || m.Current != next+1 || len(versions) != 3 || versions[1].Number != next {
		t.Errorf("metadata is %+v with the versions %+v", m, versions)
	}
}

func TestErasedSecretVersionIsNotAGap(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), newRecoveryFixture(t)
	database := lost.secretWriter("first")
	lost.check(second(lost.engine.WriteSecret(ctx, lost.applicationCall(database), storedSecret, []byte("second"), nil)))
	lost.check(second(lost.engine.DestroySecret(ctx, lost.applicationCall(database), storedSecret, secrets.Destruction{Versions: []uint32{1}})))
	lost.clock.Store(int64(8 * day))
	lost.mustRunTasks()
	k := lost.rebuildSite(lost.create("local").Backup)
	if _, err := k.engine.ReadSecret(ctx, k.applicationCall(database), storedSecret, 1); !errors.Is(err, secrets.ErrUnreadable) {
		t.Errorf("reading the erased version: %v, want %v", err, secrets.ErrUnreadable)
	}
}

func TestTransitKeyWithVersionGap(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), newRecoveryFixture(t)
	lost.createTransitKey(engine.TransitKeySpec{Name: "t-key"})
	old, backup := lost.transitSealed(engine.TransitRequest{Key: "t-key"}), lost.create("local").Backup
	lost.rotate("t-key")
	unknown := lost.transitSealed(engine.TransitRequest{Key: "t-key"})

	k := lost.rebuildSite(backup)
	info, err := k.engine.RotateTransitKey(ctx, k.call(), "t-key")
	if err != nil || len(info.Versions) != 2 {
		t.Fatalf("%+v, %v", info, err)
	}
	wantError(t, second(k.transitDecrypt(unknown)), fault.DecryptFailed, "")
	if _, err := k.transitEncrypt(engine.TransitRequest{Key: "t-key", Version: 2}); fault.Of(err) != fault.KeyState {
		t.Errorf("encryption with a skipped version: %v", err)
	}
	rewrapped, err := k.engine.TransitRewrap(ctx, k.call(), &old)
	if err != nil || !bytes.HasPrefix(rewrapped.Data, fmt.Appendf(nil, "vault:v%d:", info.Latest())) {
		t.Fatalf("rewrapped to %q, %v", rewrapped.Data, err)
	}
	for _, minimum := range []uint32{2, info.Latest()} { // inside and above the gap
		if info, err := k.configureTransitKey("t-key", engine.TransitKeyConfig{MinDecryptionVersion: &minimum}); err != nil ||
			len(info.Versions) != 1 {
			t.Fatalf("minimum %d: %+v, %v", minimum, info, err)
		}
		if second(k.transitDecrypt(old)) == nil {
			t.Errorf("version 1 decrypts with minimum %d", minimum)
		}
		k.check(second(k.transitDecrypt(engine.TransitRequest{Key: "t-key", Data: rewrapped.Data})))
	}
}

// Vault dictates the numbers of imported versions, so an import may use reserved numbers.
func TestTransitImportWithVersionGap(t *testing.T) {
	t.Parallel()
	ctx, lost := t.Context(), newRecoveryFixture(t)
	types := map[string]entity.TransitType{"t-aes": entity.TransitAES256, "t-pair": entity.TransitEd25519}
	create, wrap := enginetest.HostImport(t, sharedHSM, lost.tenant, lost.now())
	lost.propose(create)
	for name, keyType := range types {
		in := importFixture{lost.fixture, wrap}.request(name, keyType, 2, 2)
		lost.check(second(lost.engine.ImportTransitKey(ctx, lost.userNamed(name, entity.Owner), in)))
	}
	k := lost.rebuildSite(lost.create("local").Backup)
	w := importFixture{k.fixture, wrap}
	w.propose(create)
	for name, keyType := range types {
		w.imports(w.request(name, keyType, 2, 3), "{false [3] [2] [] 2}")
		rotated, err := w.engine.RotateTransitKey(ctx, w.call(), name)
		w.check(err)

		w.rejects(w.request(name, keyType, 4, 5), fault.Conflict, "still contains version 3")
		in := w.request(name, keyType, 1, 5)
		in.Minimum = 5
		w.imports(in, "{false [4 5] [2 3] [1] 2}")
		w.imports(in, "{false [] [2 3 4 5] [1] 2}")
		if info, err := w.engine.ReadTransitKey(ctx, w.call(), name); err != nil || info.ActiveKey() != rotated.ActiveKey() ||
			w.stored(in, 5).State != keys.Deactivated || w.stored(in, info.Latest()).State != keys.Active {
			t.Errorf("%s: filling the gap changed the active version: %+v, %v", name, info, err)
		}
	}
	if found, err := k.engine.RehearseBackup(ctx, k.operatorCall(), k.create("local").Backup, ""); err != nil || found.Report.ProblemCount > 0 {
		t.Errorf("%+v, %v", found, err)
	}
}

// A rebuilt site may reuse the name of a lost secret or key. A newer backup of the lost site then restores the secret
// under another path, and adds the key's versions to the current key. The test changes the HSM's master keys.
func TestRestoreBesideReusedNames(t *testing.T) {
	ctx, lost := t.Context(), newRecoveryFixture(t)
	database, ref := lost.secretWriter("first"), secrets.Ref{Store: storedSecret.Store, Path: "late"}
	signer := lost.newApplication(lost.tenant, "signer", "user-pii")
	older := lost.create("local").Backup
	reuse := func(k *backupFixture, value string) *engine.VerifyRequest {
		k.check(second(k.engine.WriteSecret(ctx, k.applicationCall(database), ref, []byte(value), nil)))
		k.createSigningKey("late")
		in := engine.SignRequest{Key: "late", Message: []byte(value)}
		signed, err := k.engine.Sign(ctx, k.applicationCall(signer), &in)
		k.check(err)
		return &engine.VerifyRequest{SignRequest: in, Signature: signed.Signature}
	}
	signatures := []*engine.VerifyRequest{reuse(lost, "lost")}
	created := lost.store.View().Tenant(lost.tenant).Secret(ref.Store, ref.Path).CreatedAt
	newer := lost.create("local").Backup
	k := lost.rebuildSite(older, func(c *engine.Config) { c.Masters = &hsmMasterKeys{} })
	signatures = append(signatures, reuse(k, "current"))
	k.check(second(k.restore(newer, fleet.RestoreSpec{NewCluster: true, Force: true})))

	for _, in := range signatures {
		if out, err := k.engine.Verify(ctx, k.applicationCall(signer), in); err != nil || !out.Valid {
			t.Errorf("the signature of the %s key is invalid: %v", in.Message, err)
		}
	}
	beside := secrets.Ref{Store: ref.Store, Path: "late.restored-" + time.UnixMilli(created).UTC().Format("20060102T150405.000")}
	k.wantSecret(database, ref, 0, "current")
	k.wantSecret(database, beside, 0, "lost")

	k.rotatesMasterKeys()
	k.addSelf("node_9", k.store.View().Cluster().ProtocolVersion())
	k.check(second(k.engine.RotateMasterKey(ctx, k.operatorCall(), fleet.RotationSpec{})))
	for range 3 {
		k.skipAhead(time.Minute) // the retry backoff
		k.engine.ReconcileMasterKeys(ctx)
	}
	k.mustRunTasks()
	if !slices.ContainsFunc(k.store.View().Tenant(k.tenant).SecretVersions(beside.Store, beside.Path), func(v *entity.SecretVersion) bool {
		generation, _ := keys.SealedUnder(v.Sealed)
		return generation == 2
	}) {
		t.Fatal("the restored secret was not re-encrypted")
	}
	k.restart()
	k.wantSecret(database, beside, 0, "lost")
}
