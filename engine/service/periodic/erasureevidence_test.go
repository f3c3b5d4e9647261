package periodic_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

func TestShortRetentionGivesTheRealDate(t *testing.T) {
	t.Parallel()
	w := newErasures(t, 9)
	w.retention.Store(int64(week))
	ciphertext := w.MustEncrypt("payment-data", "needed", "").Ciphertext
	id := w.retire("payment-data", false)
	if got, want := w.shownDate(id).At, w.Now().Add(loss.QuietPeriod-time.Minute).UnixMilli(); got < want {
		t.Errorf("the date is %d, want at least %d, because the usage counts do not expire", got, want)
	}

	w.Advance(loss.QuietPeriod - time.Second)
	w.attempt("payment-data", ciphertext)
	if got, want := w.shownDate(id), w.Now().Add(week).UnixMilli(); got.At != want {
		t.Errorf("the date is %+v, want %d", got, want)
	}

	w.wantErased(week-time.Second, id, false)
	w.wantErased(time.Second, id, true)
}

func TestErasuresShareASlowQuery(t *testing.T) {
	t.Parallel()
	w := newErasures(t, 9)
	var last string
	for range 20 {
		last = w.retire("payment-data", false)
	}

	w.Store.AfterPropose = func(context.Context, command.Command) { w.Advance(time.Second) }
	w.queryTime.Store(int64(25 * time.Second))
	w.queries.Store(0)
	w.wantErased(week, last, true)
	if got := w.queries.Load(); got != 1 {
		t.Errorf("erasing took %d queries, want 1", got)
	}
}

func TestOutdatedEvidencePermitsNoErasure(t *testing.T) {
	t.Parallel()
	w := newErasures(t, 9)
	id := w.retire("payment-data", false)
	w.Advance(week)

	w.queryTime.Store(int64(2 * time.Minute))
	_ = w.Engine.Periodic.RunTasks(t.Context()) // reports the delay
	if w.Version(id).State == keys.Destroyed {
		t.Fatal("erased on evidence that was two minutes old")
	}

	w.queryTime.Store(int64(20 * time.Second))
	w.wantErased(time.Hour, id, true)
}

func TestKeyUsageSharesAQuery(t *testing.T) {
	t.Parallel()
	w := newErasures(t, 9)
	names := []string{"one", "two", "three"}
	for _, name := range names {
		w.NewContext(w.Tenant, contexts.ContextSpec{Name: name})
	}
	w.App = w.NewApplication(w.Tenant, "reader", names...)

	for _, name := range names {
		ciphertext, id := w.MustEncrypt(name, "needed", "").Ciphertext, w.ActiveKey(name)
		w.Rotate(name)
		w.Advance(time.Second)
		w.Check(testbed.Second(w.Decrypt(name, ciphertext, "")))
		w.Propose(command.ScheduleDestruction{Tenant: w.Tenant, Key: id, At: w.Now().UnixMilli(), Wait: 1, Reason: "retired"})
	}

	list, err := w.Engine.KeyVersions.KeyUsage(t.Context(), w.Owner(), "", usecase.Range{})
	w.Check(err)
	w.queries.Store(0)
	delayed := 0
	for _, v := range list {
		delayed += len(v.Erasure.Delays)
	}
	if got := w.queries.Load(); got != 1 || delayed != len(names) {
		t.Errorf("%d delayed versions took %d queries, want %d and 1", delayed, got, len(names))
	}
}

func TestVaultDeletionCoversVersionsWithAReason(t *testing.T) {
	t.Parallel()
	atBothProtocols(t, func(t *testing.T, w *erasures) {
		const name = "t-orders"
		w.App = w.NewTransitManager("manager", "t-")
		w.CreateTransitKey(transit.KeySpec{Name: name})
		w.TransitSealed(transit.Request{Key: name})
		byUser := w.retire(name, false)

		w.Advance(testbed.Day)
		w.TransitSealed(transit.Request{Key: name})
		compromised := w.ActiveKey(name)
		w.Rotate(name)
		w.Propose(command.SetVersionState{
			Tenant: w.Tenant, Key: compromised, State: keys.Compromised, At: w.Now().UnixMilli(), Reason: "leaked",
		})

		w.Check(testbed.Second(w.ConfigureTransitKey(name, transit.KeyConfig{DeletionAllowed: new(true)})))
		w.Propose(command.DeleteTransitKey{Tenant: w.Tenant, Name: name, At: w.Now().UnixMilli(), Wait: week.Milliseconds()})

		w.wantErased(week, compromised, true)
		w.wantErased(time.Hour, byUser, false)
	})
}

func (w *erasures) preview(operation, target string) string {
	w.T.Helper()
	plan, err := w.Engine.Confirmation.PlanAction(w.T.Context(), w.Owner(), operation, target, nil)
	w.Check(err)

	var text strings.Builder
	for _, e := range plan.Effects {
		text.WriteString(e.Text + "\n")
	}
	return text.String()
}

func TestPreviewsShowTheResultingDate(t *testing.T) {
	testenv.Sequential(t)
	w := newErasures(t, 9)
	w.Propose(command.ChangeSettings{Tenant: w.Tenant, Settings: entity.Settings{DestroyWait: week.Milliseconds(), Revision: 1}})

	w.MustEncrypt("payment-data", "needed", "")
	id := w.ActiveKey("payment-data")
	w.Rotate("payment-data")

	secret, reader := testbed.StoredSecret, w.WriteSecret("needed")
	w.Check(testbed.Second(w.Engine.Secrets.ReadSecret(t.Context(), reader(), secret, 0)))

	object, client := w.DestroyedObject("material")
	w.Propose(command.RecoverKMIPObject{Secret: object, At: w.Now().UnixMilli()})
	_, _, err := w.Engine.KMIP.GetObject(t.Context(), client(), object.Path)
	w.Check(err)

	_, decrypt := w.ImportDeployment(t)
	w.Check(decrypt())

	for operation, target := range map[string]string{
		"key.destroy": id, "secret.destroy": secret.Store + "/" + secret.Path + "@all", "legacy.destroy": "1",
		"kmip-object.destroy": object.Path, "kmip-object.destroy-all": object.Store,
	} {
		text := w.preview(operation, target)
		for _, after := range []time.Duration{week, loss.QuietPeriod} {
			if date := w.Now().Add(after).UTC().Format(time.RFC3339); !strings.Contains(text, date) {
				t.Errorf("the preview of %s lacks %s:\n%s", operation, date, text)
			}
		}
	}
}

// atEachProtocolInTurn is like atBothProtocols for tests that import a master key, whose HSM object they would share.
func atEachProtocolInTurn(t *testing.T, test func(*testing.T, *erasures)) {
	t.Helper()
	for _, protocol := range []uint32{8, 9} {
		t.Run(fmt.Sprint("protocol ", protocol), func(t *testing.T) { test(t, newErasures(t, protocol)) })
	}
}

// importedKey imports a master key and uses it, in a tenant with the given waiting period.
func (w *erasures) importedKey(t *testing.T, wait time.Duration) (destroy func(*usecase.Call) error, decrypt func() error, exists func() bool) {
	t.Helper()
	w.Propose(command.ChangeSettings{Tenant: w.Tenant, Settings: entity.Settings{DestroyWait: wait.Milliseconds(), Revision: 1}})
	master, decrypt := w.ImportDeployment(t)
	w.Check(decrypt())

	destroy = func(c *usecase.Call) error {
		return testbed.ErrorOf(w.Engine.Imports.DestroyLegacy(t.Context(), c, master, "retired"))
	}
	exists = func() bool {
		w.MustRunTasks()
		return w.Store.View().Tenant(w.Tenant).LegacyMaster(master) != nil
	}
	return destroy, decrypt, exists
}

func TestForcedDestructionOfAnImportedKey(t *testing.T) {
	testenv.Sequential(t)
	atEachProtocolInTurn(t, func(t *testing.T, w *erasures) {
		destroy, _, exists := w.importedKey(t, week)
		if err := destroy(w.Owner()); fault.CauseOf(err) != usecase.CauseLossRisk {
			t.Errorf("got %v, want a loss risk", err)
		}

		stored := w.Store.View().Cluster().Since9()
		if text := w.preview("legacy.destroy", "1"); strings.Contains(text, "fails unless it is forced") != stored {
			t.Errorf("the preview disagrees with the request:\n%s", text)
		}
		if !stored {
			if err := destroy(testbed.Forced(w.Owner())); err == nil || !strings.Contains(err.Error(), fault.FinalizeAdvice(9)) {
				t.Errorf("got %v, want the advice to finalize", err)
			}
			w.Advance(week)
		}

		w.Check(destroy(testbed.Forced(w.Owner())))
		if w.Advance(week); exists() == stored {
			t.Errorf("the key exists: %v, want the opposite", stored)
		}
	})
}

func TestImportedKeyWaitsForQuiet(t *testing.T) {
	testenv.Sequential(t)
	atEachProtocolInTurn(t, func(t *testing.T, w *erasures) {
		const wait = 3 * loss.QuietPeriod
		destroy, decrypt, exists := w.importedKey(t, wait)
		w.Advance(loss.QuietPeriod)
		if !w.Store.View().Cluster().Since9() {
			if text := w.preview("legacy.destroy", "1"); destroy(w.Owner()) == nil || !strings.Contains(text, "request fails") {
				t.Errorf("the request and its preview must fail within the waiting period:\n%s", text)
			}
			w.Advance(wait)
		}
		w.Check(destroy(w.Owner()))

		w.Advance(wait - time.Second)
		_ = decrypt() // only the attempt matters
		if w.Advance(loss.QuietPeriod - time.Second); !exists() {
			t.Fatal("erased within 30 days of an attempt")
		}
		if w.Advance(time.Second); exists() {
			t.Error("not erased 30 days after the attempt")
		}
	})
}

func TestImmediateErasureOfAnImportedKeyIsGuarded(t *testing.T) {
	testenv.Sequential(t)
	w := newErasures(t, 9)
	destroy, decrypt, _ := w.importedKey(t, week)
	risks := func() string { // of a command that only an old approval request can hold
		return w.Engine.Periodic.Risks(t.Context(), w.Owner(), command.DestroyLegacy{Tenant: w.Tenant, Master: 1, At: w.Now().UnixMilli()})
	}

	w.Advance(loss.QuietPeriod)
	w.Check(destroy(w.Owner()))
	_ = decrypt() // only the attempt matters
	w.Check(w.Engine.Imports.CancelLegacyDestruction(t.Context(), w.Owner(), 1))
	if got := risks(); !strings.Contains(got, "tried to use") {
		t.Errorf("got the risks %q, want the attempt", got)
	}

	w.Advance(loss.QuietPeriod)
	if got := risks(); got != "" {
		t.Errorf("got the risks %q, want none", got)
	}
}
