package engine_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// Policies that are evaluated on every call are limited. Static policies do not count toward the limit.
func TestDynamicPoliciesAreLimited(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	make := func(name, expression string) error {
		_, err := w.Engine.Policies.CreatePolicy(t.Context(), w.Owner(), policies.PolicySpec{Name: name, Expression: expression})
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
	if _, err := w.Engine.Policies.ChangePolicy(t.Context(), w.Owner(), policies.PolicySpec{Name: "size-3", Expression: "data.size < 5"}); err != nil {
		t.Errorf("a change of one of them: %v", err)
	}
}

// A code or token that is sent in place of an ID does not appear in the audit log.
func TestSecretsTypedAsIDs(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for name, act := range map[string]func() error{
		"invitation": func() error { return w.Engine.Users.DropInvitation(t.Context(), w.Owner(), "cs_invite_secret") },
		"session":    func() error { return w.Engine.Users.EndSession(t.Context(), w.Owner(), "cs_session_secret") },
		"user": func() error {
			_, err := w.Engine.Users.User(t.Context(), w.Owner(), "cs_session_secret")
			return err
		},
	} {
		if err := act(); err == nil {
			t.Errorf("%s: it was found", name)
		}
		if got := w.Audit.Last.Load().Resource; !strings.Contains(got, " withheld: ") || strings.Contains(got, "secret") {
			t.Errorf("%s: the record names %q", name, got)
		}
	}
}

// Unauthenticated routes produce a bounded number of audit records.
func TestPublicRoutesDoNotFillTheAuditLog(t *testing.T) {
	w := testbed.New(t)
	w.FreezeClock()
	from := func() *usecase.Call { return &usecase.Call{Source: "192.0.2.9:1", RequestID: "r"} }
	for name, call := range map[string]func(i int){
		"empty passwords": func(int) { _, _ = w.Engine.Users.Login(t.Context(), from(), &users.LoginRequest{Name: "x"}) },
		"made-up sessions": func(i int) {
			_ = w.Engine.Authn.RevokeToken(t.Context(), from(), authn.Revocation{Session: [32]byte{byte(i), byte(i >> 8)}})
		},
	} {
		before := w.Audit.All.Load()
		for i := range 2000 {
			call(i)
		}
		if n := w.Audit.All.Load() - before; n > 40 {
			t.Errorf("%s: %d records of 2000 calls", name, n)
		}
	}
}

// The last segment of a stream, which may be the only one, counts toward the budget.
func TestBudgetOfShortStreams(t *testing.T) {
	w := testbed.New(t)
	streamed := w.EncryptStream("user-pii", testbed.Pattern(60_000), "")
	w.SetSettings(func(s *entity.Settings) { s.Budget = &entity.Budget{Bytes: 100_000, Seconds: 3600} })
	w.FreezeClock()
	passed := 0
	for range 5 {
		var out bytes.Buffer
		err := w.Engine.Encryption.DecryptStream(t.Context(), w.Call(), &encryption.StreamRequest{Context: "user-pii", Length: -1}, bytes.NewReader(streamed),
			func(encryption.StreamInfo) (io.Writer, error) { return &out, nil })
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
	w.Advance(2 * time.Hour)
}

// A developer cannot remove a budget by dropping a grant and adding it again.
func TestBudgetsAreKept(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	developer := w.UserNamed("dev", entity.Developer)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "open", SelfService: true})
	app, err := w.Engine.Applications.CreateApplication(t.Context(), developer, applications.ApplicationSpec{Name: "mine", Grants: []entity.Grant{{Context: "open", Decrypt: true}}})
	if err != nil {
		t.Fatal(err)
	}
	bounded := []entity.Grant{{Context: "open", Decrypt: true, Budget: &entity.Budget{Records: 1, Seconds: 60}}}
	if _, err := w.Engine.Applications.ChangeApplication(t.Context(), w.Owner(), app.ID, applications.ApplicationChange{Grants: bounded}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Applications.ChangeApplication(t.Context(), developer, app.ID, applications.ApplicationChange{}); !errors.Is(err, fault.Forbidden) {
		t.Errorf("the developer gave up the grant: %v", err)
	}
	if _, err := w.Engine.Applications.ChangeApplication(t.Context(), w.Owner(), app.ID, applications.ApplicationChange{}); err != nil {
		t.Errorf("the owner takes it away: %v", err)
	}
}
