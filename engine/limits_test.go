package engine_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Policies that are evaluated on every call are limited. Static policies do not count toward the limit.
func TestDynamicPoliciesAreLimited(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	make := func(name, expression string) error {
		_, err := w.engine.CreatePolicy(t.Context(), w.owner(), engine.PolicySpec{Name: name, Expression: expression})
		return err
	}
	for i := range 16 {
		if err := make(fmt.Sprintf("size-%d", i), "data.size < 1000000"); err != nil {
			t.Fatal(err)
		}
	}
	if err := make("size-16", "data.size < 1000000"); !errors.Is(err, fault.Conflict) {
		t.Errorf("a policy too many: %v", err)
	}
	if err := make("fixed", "context.name != 'x'"); err != nil {
		t.Errorf("one that asks for neither size nor time: %v", err)
	}
	if _, err := w.engine.ChangePolicy(t.Context(), w.owner(), engine.PolicySpec{Name: "size-3", Expression: "data.size < 5"}); err != nil {
		t.Errorf("a change of one of them: %v", err)
	}
}

// A code or token that is sent in place of an ID does not appear in the audit log.
func TestSecretsTypedAsIDs(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for name, act := range map[string]func() error{
		"invitation": func() error { return w.engine.DropInvitation(t.Context(), w.owner(), "cs_invite_secret") },
		"session":    func() error { return w.engine.EndSession(t.Context(), w.owner(), "cs_session_secret") },
		"user": func() error {
			_, err := w.engine.User(t.Context(), w.owner(), "cs_session_secret")
			return err
		},
	} {
		if err := act(); err == nil {
			t.Errorf("%s: it was found", name)
		}
		if got := w.audit.last.Load().Resource; !strings.Contains(got, " withheld: ") || strings.Contains(got, "secret") {
			t.Errorf("%s: the record names %q", name, got)
		}
	}
}

// Unauthenticated routes produce a bounded number of audit records.
func TestPublicRoutesDoNotFillTheAuditLog(t *testing.T) {
	w := newFixture(t)
	w.freezeClock()
	from := func() *usecase.Call { return &usecase.Call{Source: "192.0.2.9:1", RequestID: "r"} }
	for name, call := range map[string]func(i int){
		"empty passwords": func(int) { _, _ = w.engine.Login(t.Context(), from(), &iam.LoginRequest{Name: "x"}) },
		"made-up sessions": func(i int) {
			_ = w.engine.RevokeToken(t.Context(), from(), iam.Revocation{Session: [32]byte{byte(i), byte(i >> 8)}})
		},
	} {
		before := w.audit.all.Load()
		for i := range 2000 {
			call(i)
		}
		if n := w.audit.all.Load() - before; n > 40 {
			t.Errorf("%s: %d records of 2000 calls", name, n)
		}
	}
}

// The last segment of a stream, which may be the only one, counts toward the budget.
func TestBudgetOfShortStreams(t *testing.T) {
	w := newFixture(t)
	streamed := w.encryptStream("user-pii", pattern(60_000), "")
	w.setSettings(func(s *entity.Settings) { s.Budget = &entity.Budget{Bytes: 100_000, Seconds: 3600} })
	w.freezeClock()
	passed := 0
	for range 5 {
		var out bytes.Buffer
		err := w.engine.DecryptStream(t.Context(), w.call(), &engine.StreamRequest{Context: "user-pii", Length: -1}, bytes.NewReader(streamed),
			func(engine.StreamInfo) (io.Writer, error) { return &out, nil })
		switch {
		case err == nil:
			passed++
		case !errors.Is(err, fault.RateLimited) || out.Len() != 0:
			t.Errorf("%d bytes came out: %v", out.Len(), err)
		}
	}
	if passed != 1 {
		t.Errorf("%d streams of 60,000 bytes passed a budget of 100,000", passed)
	}
	w.advance(2 * time.Hour)
}

// A developer cannot remove a budget by dropping a grant and adding it again.
func TestBudgetsAreKept(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	developer := w.userNamed("dev", entity.Developer)
	w.newContext(w.tenant, engine.ContextSpec{Name: "open", SelfService: true})
	app, err := w.engine.CreateApplication(t.Context(), developer, iam.ApplicationSpec{Name: "mine", Grants: []entity.Grant{{Context: "open", Decrypt: true}}})
	if err != nil {
		t.Fatal(err)
	}
	bounded := []entity.Grant{{Context: "open", Decrypt: true, Budget: &entity.Budget{Records: 1, Seconds: 60}}}
	if _, err := w.engine.ChangeApplication(t.Context(), w.owner(), app.ID, iam.ApplicationChange{Grants: bounded}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.ChangeApplication(t.Context(), developer, app.ID, iam.ApplicationChange{}); !errors.Is(err, fault.Forbidden) {
		t.Errorf("the developer gave up the grant: %v", err)
	}
	if _, err := w.engine.ChangeApplication(t.Context(), w.owner(), app.ID, iam.ApplicationChange{}); err != nil {
		t.Errorf("the owner takes it away: %v", err)
	}
}
