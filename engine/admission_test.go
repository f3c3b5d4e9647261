package engine_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// admitted makes n calls, checks the errors of the rejected ones, and returns the number admitted.
func admitted(w *testbed.Fixture, n int, call func(i int) *usecase.Call) int {
	w.T.Helper()
	passed := 0
	for i := range n {
		err := w.Engine.Admission.Admit(call(i), rbac.Encrypt)
		var limited *fault.Error
		switch {
		case err == nil:
			passed++
		case !errors.As(err, &limited) || limited.Kind != fault.RateLimited || limited.RetryAfter <= 0:
			w.T.Fatalf("refused with %v", err)
		}
	}
	return passed
}

func TestLimitsOfAddressesAndSubjects(t *testing.T) {
	w := testbed.New(t)
	other := w.NewApplication(w.Tenant, "other", "user-pii")
	w.FreezeClock()
	from := func(app *entity.Application, source string) func(int) *usecase.Call {
		return func(int) *usecase.Call {
			c := testbed.CallOf(testbed.Subject(app))
			c.Source = source
			return c
		}
	}
	mine := from(w.App, "192.0.2.1:1000")
	if n := admitted(w, 1000, mine); n != 1000 {
		t.Fatalf("%d of 1000 without limits", n)
	}
	w.SetSettings(func(s *entity.Settings) { s.SubjectRate = entity.Rate{PerSecond: 2, Burst: 10} })
	if n := admitted(w, 50, mine); n != 10 {
		t.Errorf("%d of 50, want a burst of 10", n)
	}
	if n := admitted(w, 50, from(other, "192.0.2.1:1000")); n != 10 {
		t.Errorf("%d of 50 of another application, want 10", n)
	}
	w.Advance(3 * time.Second)
	if n := admitted(w, 50, mine); n != 6 {
		t.Errorf("%d of 50 after 3 s, want 6", n)
	}
	if got := w.Audit.Last.Load(); got.Code != fault.RateLimited.Code() {
		t.Errorf("audit record: got %+v, want code rate-limited", got)
	}

	w.SetSettings(func(s *entity.Settings) {
		s.SubjectRate, s.AddressRate = entity.Rate{}, entity.Rate{PerSecond: 1, Burst: 5}
	})
	port := func(i int) *usecase.Call { return from(w.App, "192.0.2.1:"+strconv.Itoa(1000+i))(i) }
	if n := admitted(w, 50, port); n != 5 {
		t.Errorf("%d of 50 of one address, want 5", n)
	}
	v6 := func(i int) *usecase.Call { return from(w.App, "[2001:db8::"+strconv.Itoa(i+1)+"]:1000")(i) }
	if n := admitted(w, 50, v6); n != 5 {
		t.Errorf("%d of 50 of one /64, want 5", n)
	}
	if n := admitted(w, 50, func(i int) *usecase.Call { return from(w.App, "198.51.100."+strconv.Itoa(i)+":9")(i) }); n != 50 {
		t.Errorf("%d of 50 of as many addresses", n)
	}
}

// Rejections by a rate limit are audited once per second, with a count of the suppressed records.
func TestLimitedCallsDoNotFillTheAuditLog(t *testing.T) {
	w := testbed.New(t)
	w.SetSettings(func(s *entity.Settings) { s.SubjectRate = entity.Rate{PerSecond: 1, Burst: 1} })
	w.FreezeClock()
	before := w.Audit.All.Load()
	admitted(w, 1000, func(int) *usecase.Call { return w.Call() })
	if n := w.Audit.All.Load() - before; n != 1 {
		t.Errorf("%d records of 999 refusals in no time, want 1", n)
	}
	w.Advance(time.Second)
	admitted(w, 2, func(int) *usecase.Call { return w.Call() })
	if got := w.Audit.Last.Load(); got.Cause != "limited, 999 times" || got.Resource != "subject" {
		t.Errorf("the record says %q of %q", got.Cause, got.Resource)
	}
}

// Unauthenticated requests are always rejected, but produce a bounded number of audit records.
func TestUnauthenticatedCallsDoNotFillTheAuditLog(t *testing.T) {
	w := testbed.New(t)
	w.FreezeClock()
	denial := fault.New(fault.Unauthenticated, "test", "no")
	before := w.Audit.All.Load()
	for range 10_000 {
		c := &usecase.Call{Source: "192.0.2.7:1"}
		// The caller gets the real error regardless of other traffic from the same address.
		if err := w.Engine.Admission.Reject(t.Context(), c, rbac.Encrypt, "", denial); !errors.Is(err, fault.Unauthenticated) {
			t.Fatalf("Reject: got %v, want %v", err, fault.Unauthenticated)
		}
	}
	if n := w.Audit.All.Load() - before; n > 201 {
		t.Errorf("got %d audit records, want at most 201", n)
	}
	c := &usecase.Call{Source: "192.0.2.8:1"}
	if err := w.Engine.Admission.Reject(t.Context(), c, rbac.Encrypt, "", denial); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("another address: %v", err)
	}
}

// Every key operation counts toward the context's rate limit, and batch items count individually.
func TestLimitOfAContext(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := testbed.New(t)
	useCases := w.UseCases(t, testbed.Subject(w.App))
	w.SetSettings(func(s *entity.Settings) { s.ContextRate = entity.Rate{PerSecond: 1, Burst: 10} })
	w.FreezeClock()
	for range 10 {
		if _, err := w.Encrypt("user-pii", "p", ""); err != nil {
			t.Fatal(err)
		}
	}
	for _, u := range useCases {
		_, err := u.Run()
		if keyless := u.Free || u.Name == "read a key"; errors.Is(err, fault.RateLimited) == keyless {
			t.Errorf("%s in a context that has had its share: %v", u.Name, err)
		}
	}
	if _, err := w.Encrypt("payment-data", "p", ""); err != nil {
		t.Errorf("another context: %v", err)
	}
	w.Advance(5 * time.Second)
	out, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items("a", "b", "c", "d", "e", "f")})
	if !errors.Is(err, fault.RateLimited) {
		t.Errorf("six items when there is room for five: %+v, %v", out, err)
	}
	if _, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items("a", "b", "c", "d", "e")}); err != nil {
		t.Errorf("five items: %v", err)
	}
}

// No operation lets a stolen token decrypt more than the budget allows. Encryption is unaffected.
func TestDecryptBudget(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", strings.Repeat("p", 100), "").Ciphertext
	useCases := w.UseCases(t, testbed.Subject(w.App))
	w.SetSettings(func(s *entity.Settings) { s.Budget = &entity.Budget{Records: 3, Seconds: 3600} })
	w.FreezeClock()
	for i := range 5 {
		_, err := w.Decrypt("user-pii", frame, "")
		if want := i >= 3; errors.Is(err, fault.RateLimited) != want || !want && err != nil {
			t.Errorf("record %d: got %v, want success for the first 3, then rate-limited", i, err)
		}
	}
	shows := map[string]bool{
		"decrypt a batch": true, "decrypt a stream": true, "decapsulate": true, "agree": true, "decrypt with a key": true,
	}
	for _, u := range useCases {
		if _, err := u.Run(); errors.Is(err, fault.RateLimited) != shows[u.Name] {
			t.Errorf("%s when the budget is spent: %v", u.Name, err)
		}
	}
	w.Advance(2 * time.Hour)
	if _, err := w.Decrypt("user-pii", frame, ""); err != nil {
		t.Errorf("in the next window: %v", err)
	}

	// A grant has a budget of its own, in bytes of ciphertext.
	grants := []entity.Grant{{Context: "user-pii", Encrypt: true, Decrypt: true, Budget: &entity.Budget{Bytes: uint64(len(frame)) * 2, Seconds: 60}}}
	w.Propose(command.ChangeApplication{Tenant: w.Tenant, Application: w.App.ID, Grants: grants, Before: w.App.Grants})
	w.Advance(2 * time.Minute)
	for i := range 3 {
		if _, err := w.Decrypt("user-pii", frame, ""); errors.Is(err, fault.RateLimited) != (i == 2) {
			t.Errorf("frame %d of a grant with a budget of two: %v", i, err)
		}
	}
	// A long stream is aborted when the budget runs out.
	streamed := w.EncryptStream("user-pii", testbed.Pattern(1<<20), "")
	var out bytes.Buffer
	w.Advance(2 * time.Minute)
	err := w.Engine.Encryption.DecryptStream(t.Context(), w.Call(), &encryption.StreamRequest{Context: "user-pii", Length: -1}, bytes.NewReader(streamed),
		func(encryption.StreamInfo) (io.Writer, error) { return &out, nil })
	if !errors.Is(err, fault.RateLimited) || out.Len() > 2*len(frame) {
		t.Errorf("%d bytes of a stream, %v", out.Len(), err)
	}
}

// TestRateLimitsDoNotBlockSettingsRepair uses settings that an older version accepted: a burst with no rate, which
// blocks all requests once the burst is spent.
func TestRateLimitsDoNotBlockSettingsRepair(t *testing.T) {
	w := testbed.New(t)
	none := entity.Rate{Burst: 1}
	stored := w.Settings(func(s *entity.Settings) { s.AddressRate, s.SubjectRate, s.ContextRate = none, none, none })
	stored.Revision++
	if _, err := w.Store.Node.Propose(t.Context(), command.ChangeSettings{Tenant: w.Tenant, Settings: stored}); err != nil {
		t.Fatal(err)
	}
	if n := admitted(w, 50, func(int) *usecase.Call { return w.Call() }); n != 50 {
		t.Errorf("%d of 50 with a burst and no rate", n)
	}
	_, err := w.Engine.Tenants.ChangeSettings(t.Context(), w.Owner(), w.Settings(func(*entity.Settings) {}), "")
	if !errors.Is(err, fault.Malformed) {
		t.Errorf("a burst without a rate: %v", err)
	}

	w.SetSettings(func(s *entity.Settings) {
		s.AddressRate, s.SubjectRate, s.ContextRate = entity.Rate{PerSecond: 1, Burst: 1}, entity.Rate{PerSecond: 1, Burst: 1}, entity.Rate{}
	})
	w.FreezeClock()
	owner := w.Owner()
	for _, action := range []rbac.Action{rbac.ListUsers, rbac.ListUsers, rbac.ReadSettings, rbac.ChangeSettings, rbac.ReadSettings} {
		err := w.Engine.Admission.Admit(owner, action)
		if slices.Contains([]rbac.Action{rbac.ReadSettings, rbac.ChangeSettings}, action) && err != nil {
			t.Errorf("Admit(%s): got %v, want no error", action, err)
		}
	}
}
