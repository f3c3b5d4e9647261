package membership_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/nodes"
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
