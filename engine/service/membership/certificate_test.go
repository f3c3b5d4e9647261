package membership_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

func TestCertificateChangesNeedTwoOperators(t *testing.T) {
	w := newTeam(t, "ann", "ben")
	w.AddMember(2)
	ctx, m := t.Context(), w.Engine.Membership
	install := func(user, node, digest string) error {
		return testbed.Second(m.InstallNodeCertificate(ctx, w.as(user), node, membership.ChainSpec{Digest: digest}))
	}
	undo := func(user, to string) error {
		return testbed.Second(m.UndoNodeCertificate(ctx, w.as(user), "node_2", to))
	}
	want := func(step string, err, kind error, installations int) {
		t.Helper()
		done := slices.DeleteFunc(w.Peers.Requests(), func(r string) bool { return !strings.HasPrefix(r, "install") })
		if !errors.Is(err, kind) || len(done) != installations {
			t.Fatalf("%s: got %v and %q, want %v and %d installations", step, err, done, kind, installations)
		}
	}
	want("request", install("ann", "node_2", "abc"), fault.Forbidden, 0)
	want("own approval", install("ann", "node_2", "abc"), fault.Forbidden, 0)
	want("another chain", install("ben", "node_2", "def"), fault.Conflict, 0)
	want("another node", install("ben", "node_1", "abc"), fault.Forbidden, 0)
	if p, err := m.CertificateProcedure(ctx, w.as("ben"), "node_2"); err != nil || p.Step != "awaiting-approval" {
		t.Fatalf("got %+v, %v, want a step that awaits approval", p, err)
	}
	want("approval", install("ben", "node_2", "abc"), nil, 1)
	want("replay", install("ben", "node_2", "abc"), fault.Forbidden, 1)
	w.Check(w.Engine.Confirmation.RejectClusterRequest(ctx, w.as("ann"), nodes.CertificateRequestID("node_2", "abc")))
	want("after a rejection", install("ann", "node_2", "abc"), fault.Forbidden, 1)
	w.Clock.Advance(25 * time.Hour)
	want("after the expiry", install("ben", "node_2", "abc"), fault.Forbidden, 1)
	w.Clock.Advance(25 * time.Hour)
	for i, to := range []string{"previous", nodes.ClusterCADigest} {
		want("undo to "+to, undo("ann", to), fault.Forbidden, 1+i)
		want("approved undo to "+to, undo("ben", to), nil, 2+i)
	}
}

// interruptedStore calls afterRead once it has taken each view.
type interruptedStore struct {
	usecase.Store
	afterRead func()
}

func (s *interruptedStore) View() usecase.View {
	defer s.afterRead()
	return s.Store.View()
}

// The rejection follows each read of the approval in turn.
func TestCertificateIsEitherRejectedOrInstalled(t *testing.T) {
	t.Run("rejected", func(t *testing.T) { testRejectionDuringApproval(t, false) })
	t.Run("requested again by the approver", func(t *testing.T) { testRejectionDuringApproval(t, true) })
}

func testRejectionDuringApproval(t *testing.T, again bool) {
	store := &interruptedStore{afterRead: func() {}}
	w := newTeamOn(t, enginetest.New(t, func(c *engine.Config) {
		store.Store = c.Store
		c.Store = store
	}), "ann", "ben")
	install := func(user string) error {
		spec := membership.ChainSpec{Digest: "abc"}
		return testbed.Second(w.Engine.Membership.InstallNodeCertificate(t.Context(), w.as(user), "node_1", spec))
	}
	reject := func() error {
		request := nodes.CertificateRequestID("node_1", "abc")
		err := w.propose("ann", command.SetConsent{Request: request, By: "user_ann", At: w.now(), Reject: true})
		if err == nil && again {
			w.Check(w.propose("ben", command.SetConsent{Request: request, By: "user_ben", At: w.now()}))
		}
		return err
	}
	for target, reads := 1, 1; target <= reads; target++ {
		if err := install("ann"); !errors.Is(err, fault.Forbidden) {
			t.Fatalf("got %v, want a request that awaits approval", err)
		}
		rejected := false
		reads = 0
		store.afterRead = func() {
			if reads++; reads == target {
				rejected = reject() == nil
			}
		}
		err := install("ben")
		store.afterRead = func() {}
		if installed := err == nil; installed == rejected {
			t.Fatalf("read %d: rejected is %v and the approval returned %v, want exactly one to succeed", target, rejected, err)
		}
		w.Clock.Advance(25 * time.Hour) // a late approval has become a new request
	}
}

func TestCertificateChainsHoldNoPrivateKey(t *testing.T) {
	w := newTeam(t, "ann")
	ca, err := enginetest.SharedCA()
	w.Check(err)
	chain := string(ca.TrustPEM())
	withKey := chain + "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n"
	for _, spec := range []membership.ChainSpec{
		{Chain: withKey}, {Chain: chain, Root: withKey}, {}, {Chain: strings.Repeat(chain, 100)},
	} {
		_, err := w.Engine.Membership.InstallNodeCertificate(t.Context(), w.as("ann"), "node_1", spec)
		if !errors.Is(err, fault.Malformed) || len(w.Peers.Requests()) > 0 {
			t.Errorf("got %v and the calls %q, want a malformed request and no call", err, w.Peers.Requests())
		}
	}
}
