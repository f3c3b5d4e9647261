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

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// admitted makes n calls, checks the errors of the rejected ones, and returns the number admitted.
func (w *fixture) admitted(n int, call func(i int) *usecase.Call) int {
	w.t.Helper()
	passed := 0
	for i := range n {
		err := w.engine.Admit(call(i), rbac.Encrypt)
		var limited *fault.Error
		switch {
		case err == nil:
			passed++
		case !errors.As(err, &limited) || limited.Kind != fault.RateLimited || limited.RetryAfter <= 0:
			w.t.Fatalf("refused with %v", err)
		}
	}
	return passed
}

// freezeClock stops the fixture's clock so that the test controls elapsed time.
func (w *fixture) freezeClock() { w.frozen.Store(w.now().UnixNano()) }

// advance moves the frozen clock forward by d.
func (w *fixture) advance(d time.Duration) { w.frozen.Add(int64(d)) }

func TestLimitsOfAddressesAndSubjects(t *testing.T) {
	w := newFixture(t)
	other := w.newApplication(w.tenant, "other", "user-pii")
	w.freezeClock()
	from := func(app *entity.Application, source string) func(int) *usecase.Call {
		return func(int) *usecase.Call {
			c := callOf(subject(app))
			c.Source = source
			return c
		}
	}
	mine := from(w.app, "192.0.2.1:1000")
	if n := w.admitted(1000, mine); n != 1000 {
		t.Fatalf("%d of 1000 without limits", n)
	}
	w.setSettings(func(s *entity.Settings) { s.SubjectRate = entity.Rate{PerSecond: 2, Burst: 10} })
	if n := w.admitted(50, mine); n != 10 {
		t.Errorf("%d of 50, want a burst of 10", n)
	}
	if n := w.admitted(50, from(other, "192.0.2.1:1000")); n != 10 {
		t.Errorf("%d of 50 of another application, want 10", n)
	}
	w.advance(3 * time.Second)
	if n := w.admitted(50, mine); n != 6 {
		t.Errorf("%d of 50 after 3 s, want 6", n)
	}
	if got := w.audit.last.Load(); got.Code != fault.RateLimited.Code() {
		t.Errorf("the record is %+v", got)
	}

	w.setSettings(func(s *entity.Settings) {
		s.SubjectRate, s.AddressRate = entity.Rate{}, entity.Rate{PerSecond: 1, Burst: 5}
	})
	port := func(i int) *usecase.Call { return from(w.app, "192.0.2.1:"+strconv.Itoa(1000+i))(i) }
	if n := w.admitted(50, port); n != 5 {
		t.Errorf("%d of 50 of one address, want 5", n)
	}
	v6 := func(i int) *usecase.Call { return from(w.app, "[2001:db8::"+strconv.Itoa(i+1)+"]:1000")(i) }
	if n := w.admitted(50, v6); n != 5 {
		t.Errorf("%d of 50 of one /64, want 5", n)
	}
	if n := w.admitted(50, func(i int) *usecase.Call { return from(w.app, "198.51.100."+strconv.Itoa(i)+":9")(i) }); n != 50 {
		t.Errorf("%d of 50 of as many addresses", n)
	}
}

// Rejections by a rate limit are audited once per second, with a count of the suppressed records.
func TestLimitedCallsDoNotFillTheAuditLog(t *testing.T) {
	w := newFixture(t)
	w.setSettings(func(s *entity.Settings) { s.SubjectRate = entity.Rate{PerSecond: 1, Burst: 1} })
	w.freezeClock()
	before := w.audit.all.Load()
	w.admitted(1000, func(int) *usecase.Call { return w.call() })
	if n := w.audit.all.Load() - before; n != 1 {
		t.Errorf("%d records of 999 refusals in no time, want 1", n)
	}
	w.advance(time.Second)
	w.admitted(2, func(int) *usecase.Call { return w.call() })
	if got := w.audit.last.Load(); got.Cause != "limited, 999 times" || got.Resource != "subject" {
		t.Errorf("the record says %q of %q", got.Cause, got.Resource)
	}
}

// Unauthenticated requests are always rejected, but produce a bounded number of audit records.
func TestUnauthenticatedCallsDoNotFillTheAuditLog(t *testing.T) {
	w := newFixture(t)
	w.freezeClock()
	denial := fault.New(fault.Unauthenticated, "test", "no")
	before := w.audit.all.Load()
	for range 10_000 {
		c := &usecase.Call{Source: "192.0.2.7:1"}
		// The caller gets the real error regardless of other traffic from the same address.
		if err := w.engine.Reject(t.Context(), c, rbac.Encrypt, "", denial); !errors.Is(err, fault.Unauthenticated) {
			t.Fatal(err)
		}
	}
	if n := w.audit.all.Load() - before; n > 201 {
		t.Errorf("%d records", n)
	}
	c := &usecase.Call{Source: "192.0.2.8:1"}
	if err := w.engine.Reject(t.Context(), c, rbac.Encrypt, "", denial); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("another address: %v", err)
	}
}

// Every key operation counts toward the context's rate limit, and batch items count individually.
func TestLimitOfAContext(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := newFixture(t)
	useCases := w.useCases(t, subject(w.app))
	w.setSettings(func(s *entity.Settings) { s.ContextRate = entity.Rate{PerSecond: 1, Burst: 10} })
	w.freezeClock()
	for range 10 {
		if _, err := w.encrypt("user-pii", "p", ""); err != nil {
			t.Fatal(err)
		}
	}
	for _, u := range useCases {
		_, err := u.run()
		if keyless := u.free || u.name == "read a key"; errors.Is(err, fault.RateLimited) == keyless {
			t.Errorf("%s in a context that has had its share: %v", u.name, err)
		}
	}
	if _, err := w.encrypt("payment-data", "p", ""); err != nil {
		t.Errorf("another context: %v", err)
	}
	w.advance(5 * time.Second)
	out, err := w.engine.EncryptBatch(t.Context(), w.call(), &engine.BatchRequest{Context: "user-pii", Items: items("a", "b", "c", "d", "e", "f")})
	if !errors.Is(err, fault.RateLimited) {
		t.Errorf("six items when there is room for five: %+v, %v", out, err)
	}
	if _, err := w.engine.EncryptBatch(t.Context(), w.call(), &engine.BatchRequest{Context: "user-pii", Items: items("a", "b", "c", "d", "e")}); err != nil {
		t.Errorf("five items: %v", err)
	}
}

// No operation lets a stolen token decrypt more than the budget allows. Encryption is unaffected.
func TestDecryptBudget(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := newFixture(t)
	frame := w.mustEncrypt("user-pii", strings.Repeat("p", 100), "").Ciphertext
	useCases := w.useCases(t, subject(w.app))
	w.setSettings(func(s *entity.Settings) { s.Budget = &entity.Budget{Records: 3, Seconds: 3600} })
	w.freezeClock()
	for i := range 5 {
		_, err := w.decrypt("user-pii", frame, "")
		if want := i >= 3; errors.Is(err, fault.RateLimited) != want || !want && err != nil {
			t.Errorf("record %d: %v", i, err)
		}
	}
	shows := map[string]bool{
		"decrypt a batch": true, "decrypt a stream": true, "decapsulate": true, "agree": true, "decrypt with a key": true,
	}
	for _, u := range useCases {
		if _, err := u.run(); errors.Is(err, fault.RateLimited) != shows[u.name] {
			t.Errorf("%s when the budget is spent: %v", u.name, err)
		}
	}
	w.advance(2 * time.Hour)
	if _, err := w.decrypt("user-pii", frame, ""); err != nil {
		t.Errorf("in the next window: %v", err)
	}

	// A grant has a budget of its own, in bytes of ciphertext.
	grants := []entity.Grant{{Context: "user-pii", Encrypt: true, Decrypt: true, Budget: &entity.Budget{Bytes: uint64(len(frame)) * 2, Seconds: 60}}}
	w.propose(command.ChangeApplication{Tenant: w.tenant, Application: w.app.ID, Grants: grants, Before: w.app.Grants})
	w.advance(2 * time.Minute)
	for i := range 3 {
		if _, err := w.decrypt("user-pii", frame, ""); errors.Is(err, fault.RateLimited) != (i == 2) {
			t.Errorf("frame %d of a grant with a budget of two: %v", i, err)
		}
	}
	// A long stream is aborted when the budget runs out.
	streamed := w.encryptStream("user-pii", pattern(1<<20), "")
	var out bytes.Buffer
	w.advance(2 * time.Minute)
	err := w.engine.DecryptStream(t.Context(), w.call(), &engine.StreamRequest{Context: "user-pii", Length: -1}, bytes.NewReader(streamed),
		func(engine.StreamInfo) (io.Writer, error) { return &out, nil })
	if !errors.Is(err, fault.RateLimited) || out.Len() > 2*len(frame) {
		t.Errorf("%d bytes of a stream, %v", out.Len(), err)
	}
}

// TestRateLimitsDoNotBlockSettingsRepair uses settings that an older version accepted: a burst with no rate, which
// blocks all requests once the burst is spent.
func TestRateLimitsDoNotBlockSettingsRepair(t *testing.T) {
	w := newFixture(t)
	none := entity.Rate{Burst: 1}
	stored := w.settings(func(s *entity.Settings) { s.AddressRate, s.SubjectRate, s.ContextRate = none, none, none })
	stored.Revision++
	if _, err := w.store.Node.Propose(t.Context(), command.ChangeSettings{Tenant: w.tenant, Settings: stored}); err != nil {
		t.Fatal(err)
	}
	if n := w.admitted(50, func(int) *usecase.Call { return w.call() }); n != 50 {
		t.Errorf("%d of 50 with a burst and no rate", n)
	}
	_, err := w.engine.ChangeSettings(t.Context(), w.owner(), w.settings(func(*entity.Settings) {}), "")
	if !errors.Is(err, fault.Malformed) {
		t.Errorf("a burst without a rate: %v", err)
	}

	w.setSettings(func(s *entity.Settings) {
		s.AddressRate, s.SubjectRate, s.ContextRate = entity.Rate{PerSecond: 1, Burst: 1}, entity.Rate{PerSecond: 1, Burst: 1}, entity.Rate{}
	})
	w.freezeClock()
	owner := w.owner()
	for _, action := range []rbac.Action{rbac.ListUsers, rbac.ListUsers, rbac.ReadSettings, rbac.ChangeSettings, rbac.ReadSettings} {
		err := w.engine.Admit(owner, action)
		if slices.Contains([]rbac.Action{rbac.ReadSettings, rbac.ChangeSettings}, action) && err != nil {
			t.Errorf("%s: %v", action, err)
		}
	}
}
