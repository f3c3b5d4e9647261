package keyversions_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/transit"
)

// readersOf encrypts under the active version of user-pii, and returns every way to present the results.
func readersOf(w *testbed.Fixture) map[string]func() error {
	const name = "user-pii"
	ctx, service := w.T.Context(), w.Engine.Encryption
	w.EditContext(name, func(c *entity.Context) { c.ClientKeySeconds = 300 })

	frame := w.MustEncrypt(name, "x", "").Ciphertext
	stream := w.EncryptStream(name, []byte("x"), "")
	sealed := w.TransitSealed(transit.Request{Key: name})
	messageKey, err := service.MessageKey(ctx, w.Call(), &encryption.MessageKeyRequest{Context: name})
	w.Check(err)

	batch := &encryption.BatchRequest{Context: name, Items: []encryption.BatchItem{{Data: frame}, {Data: []byte("no frame")}}}
	firstItem := func(out encryption.BatchResult, err error) error {
		if err != nil {
			return err
		}
		if item := out.Items[0]; item.Err != nil && item.KeyID != "" {
			w.T.Error("the response names the rejected version")
		}
		return out.Items[0].Err
	}

	return map[string]func() error{
		"decrypt":      func() error { return testbed.ErrorOf(w.Decrypt(name, frame, "")) },
		"transit":      func() error { return testbed.ErrorOf(w.TransitDecrypt(sealed)) },
		"batch":        func() error { return firstItem(service.DecryptBatch(ctx, w.Call(), batch)) },
		"rewrap batch": func() error { return firstItem(service.RewrapBatch(ctx, w.Call(), batch)) },
		"rewrap": func() error {
			return testbed.ErrorOf(service.Rewrap(ctx, w.Call(), &encryption.RewrapRequest{Context: name, Ciphertext: frame}))
		},
		"stream": func() error {
			_, _, err := w.DecryptStream(&encryption.StreamRequest{Context: name}, stream)
			return err
		},
		"message key": func() error {
			return testbed.ErrorOf(service.OpenMessageKey(ctx, w.Call(), &encryption.MessageKeyRequest{Context: name, Head: messageKey.Head}))
		},
	}
}

func TestEveryUseOfAnOldVersionCounts(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.SearchOwnLog)
	readers := readersOf(w)
	old := w.Rotate("user-pii").Previous
	owner := w.Owner().Subject

	counted := func(keyID string) (successes, rejections uint64) {
		request := &auditquery.UsageRequest{UseFilter: auditquery.UseFilter{KeyID: keyID}}
		found, err := w.Engine.Audit.AuditUsage(t.Context(), testbed.CallOf(owner), request)
		w.Check(err)

		for _, row := range found.Rows {
			successes += row.Successes
			rejections += row.Rejections
		}
		return successes, rejections
	}

	for name, read := range readers {
		before, _ := counted(old)
		w.Check(read())
		if after, rejections := counted(old); after != before+1 || rejections > 0 {
			t.Errorf("%s counts as %d uses and %d rejections", name, after-before, rejections)
		}
	}

	_, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), testbed.Forced(testbed.CallOf(owner)), old, "retired", new(7))
	w.Check(err)

	var attempts uint64
	for name, read := range readers {
		attempts++
		if err := read(); err == nil || strings.Contains(err.Error(), old) {
			t.Errorf("%s: got %v, want an error without the version", name, err)
		}

		_, rejections := counted(auditquery.AwaitingDestruction)
		if alerted := w.Engine.Admission.AttemptsBeforeDestruction(); rejections != attempts || alerted != attempts {
			t.Fatalf("%s: got %d rejections and %d for the alert, want %d", name, rejections, alerted, attempts)
		}
	}
}

func TestAttemptsInADisabledContextCountForTheirVersion(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.SearchOwnLog)
	w.FreezeClock()
	readers := readersOf(w)
	old := auditquery.OfVersion(w.Version(w.Rotate("user-pii").Previous))
	w.Check(testbed.ErrorOf(w.Engine.Contexts.SetContextDisabled(t.Context(), w.Owner(), "user-pii", true)))

	for name, read := range readers {
		w.Advance(time.Second)
		err := read()

		a := w.Engine.Audit.Evidence(t.Context(), w.Tenant, []auditquery.Material{old}).Of(old)
		if err == nil || a.LastAttempt.UnixMilli() != w.Now().UnixMilli() || a.LastAttempter != "demo" {
			t.Errorf("%s: got %v and %+v, want a counted attempt", name, err, a)
		}
	}
}

func TestUseOfADeletedTransitKeyCounts(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.App = w.NewTransitManager("manager", "t-")
	key := w.CreateTransitKey(transit.KeySpec{Name: "t-orders"})
	sealed := w.TransitSealed(transit.Request{Key: key.Name()})

	w.Check(testbed.ErrorOf(w.ConfigureTransitKey(key.Name(), transit.KeyConfig{DeletionAllowed: new(true)})))
	w.Check(w.Engine.Transit.DeleteKey(t.Context(), w.Call(), key.Name()))

	_, err := w.TransitDecrypt(sealed)
	if !errors.Is(err, transit.ErrNoKey) || w.Engine.Admission.AttemptsBeforeDestruction() != 1 {
		t.Errorf("got %v and %+v, want a missing key and a counted attempt", err, w.Audit.Last.Load())
	}
}

func TestHeaderCannotBlameAnotherContext(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for _, name := range []string{"aaa", "bbb"} {
		w.NewContext(w.Tenant, contexts.ContextSpec{Name: name, Algorithm: algs.AES256GCM})
	}
	w.App = w.NewApplication(w.Tenant, "reader", "aaa")

	own := w.MustEncrypt("aaa", "x", "")
	foreign := w.Rotate("bbb").Previous
	_, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), foreign, "retired", new(7))
	w.Check(err)

	_, err = w.Decrypt("aaa", []byte(strings.Replace(string(own.Ciphertext), own.KeyID, foreign, 1)), "")
	if record := w.Audit.Last.Load(); err == nil || record.Cause != "key" || record.KeyID != "" {
		t.Errorf("got %v and %+v, want a rejection that names no version", err, record)
	}
}

func TestInvariant27RetirementWaitsForMessageKeys(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.FreezeClock()
	ctx, versions := t.Context(), w.Engine.KeyVersions

	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "orders", ClientKeySeconds: 300})
	_, err := w.Engine.Contexts.ChangeContext(ctx, w.Owner(), "orders", contexts.ContextChange{}) // disables message keys
	w.Check(err)

	w.Advance(100 * time.Second)
	rotated := w.Rotate("orders")
	left := time.UnixMilli(rotated.MessageKeysExpire).Sub(w.Now())
	if left.Truncate(time.Second) != 215*time.Second {
		t.Fatalf("the message keys expire in %v, want the rest of their lifetime and a lease", left)
	}

	w.Rotate("orders") // so that the version is not the newest that the minimum blocks
	for _, want := range []bool{true, false} {
		texts := map[string]string{}
		for act, target := range map[string]string{"key.destroy": rotated.Previous, "context.minimum-version": "orders/2"} {
			plan, err := w.Engine.Confirmation.PlanAction(ctx, w.Owner(), act, target, nil)
			w.Check(err)
			texts["preview of "+act] = testbed.Effects(plan)
		}

		_, err = versions.SetContextMinimum(ctx, w.Owner(), "orders", 3)
		texts["minimum"] = fmt.Sprint(err)
		_, err = versions.DestroyVersion(ctx, w.Owner(), rotated.Previous, "retired", new(7))
		texts["destruction"] = fmt.Sprint(err)

		for name, text := range texts {
			if strings.Contains(text, "message keys of version 1") != want {
				t.Errorf("%s: got %q, want evidence of message keys: %v", name, text, want)
			}
		}
		if scheduled := w.Version(rotated.Previous).DestroyAt != 0; scheduled == want {
			t.Errorf("scheduled: %v, while message keys are valid: %v", scheduled, want)
		}
		w.Advance(left)
	}
}
