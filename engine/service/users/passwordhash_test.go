package users_test

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/tools/dev/testenv"
)

func logInAlice(w *testbed.Fixture, source string) {
	w.T.Helper()
	w.Check(testbed.ErrorOf(w.Login(testbed.CallFrom(source), "first", "alice", testbed.GoodPassword)))
}

func TestLoginReplacesOnlyTheFormerHash(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := testbed.New(t)
	boss := w.Account(w.Tenant, "boss", entity.Owner)
	alice := w.Account(w.Tenant, "alice", entity.Operator)
	w.Propose(command.SetPassword{Tenant: w.Tenant, User: alice.ID, Password: testbed.FormerPasswordHash, By: boss.ID})

	want := *w.CurrentUser(alice.ID)
	session := w.SignedIn(&want).Subject.Session
	change := &entity.ApproverChange{Add: []string{alice.ID}}
	request := nodes.ApproverRequestID(w.Store.View(), change)

	logInAlice(w, "192.0.2.1")

	got := *w.CurrentUser(alice.ID)
	if !strings.HasPrefix(got.Password, "$pbkdf2-sha256$i=600000") {
		t.Error("the hash is not PBKDF2-SHA256 with 600,000 iterations")
	}
	want.Password = got.Password
	if !got.InitialPassword || !reflect.DeepEqual(got, want) {
		t.Error("the rehash changed more of the user than the hash")
	}
	if w.Engine.Authn.SessionSubject(session) == nil {
		t.Error("the rehash revoked another session")
	}
	if nodes.ApproverRequestID(w.Store.View(), change) != request {
		t.Error("the rehash changed the ID of a request to make the user an approver")
	}
}

func TestLoginSurvivesConcurrentRehash(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := testbed.New(t)
	alice := w.FormerAccount(w.Tenant, "alice", entity.Owner)
	w.OnPassword = func() {
		w.OnPassword = nil
		w.Propose(command.SetPassword{
			Tenant: w.Tenant, User: alice.ID, Password: testbed.GoodPasswordHash, RehashOf: testbed.FormerPasswordHash,
		})
	}

	logInAlice(w, "192.0.2.1")

	if w.CurrentUser(alice.ID).Password != testbed.GoodPasswordHash {
		t.Error("the second rehash replaced the first")
	}
}

func TestEveryNameCostsTheSameHashes(t *testing.T) {
	t.Parallel()
	for _, mode := range []algs.Mode{algs.Disabled, algs.Enabled} {
		var computed []algs.Name
		w := testbed.New(t, func(c *engine.Config) {
			c.FIPS = mode
			c.Users.VerifyPassword = func(_ context.Context, hash string, _ []byte) (password.Result, error) {
				name, err := password.Identify(hash)
				computed = append(computed, name)
				return password.Result{}, err
			}
		})
		expect := func(want ...algs.Name) {
			t.Helper()
			w.SkipAhead(time.Minute)
			for i, name := range []string{"alice", "bob", "unknown"} {
				computed = nil
				_, _ = w.Login(testbed.CallFrom(fmt.Sprintf("192.0.2.%d", i)), "first", name, "wrong horse battery")
				slices.Sort(computed)
				if !slices.Equal(computed, want) {
					t.Errorf("mode %s, %s: computed %v, want %v", mode, name, computed, want)
				}
			}
		}

		w.Account(w.Tenant, "alice", entity.Owner)
		expect(algs.PBKDF2SHA256)

		bob := w.FormerAccount(w.Tenant, "bob", entity.Viewer)
		if mode == algs.Enabled {
			expect(algs.PBKDF2SHA256)
		} else {
			expect(algs.Argon2id, algs.PBKDF2SHA256)
		}

		w.Propose(command.SetPassword{Tenant: w.Tenant, User: bob.ID, Password: testbed.GoodPasswordHash})
		expect(algs.PBKDF2SHA256)
	}
}
