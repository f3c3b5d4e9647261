package auth

import (
	"testing"
	"time"

	guard "cryptoserve/engine/clock"
	"cryptoserve/engine/usecase"
)

func TestClockSetBackRevivesNoCachedCredential(t *testing.T) {
	f := newFixture(t)
	var uptime time.Duration
	g, err := guard.Open(guard.Config{Wall: f.clock.now, Monotonic: func() time.Duration { return uptime }})
	if err != nil {
		t.Fatal(err)
	}
	f.verifier.revived = g.Revived

	token := f.accessToken(t, shop)
	if _, err := f.verifier.Verify(token); err != nil {
		t.Fatal(err)
	}
	certificate := newCertificate(t, newKey(t), nil)
	f.pin(blog, certificate)

	uptime = 2 * time.Hour
	f.clock.at = start.Add(time.Minute)
	for range 2 { // the second attempt hits the cache of recent tokens
		_, err = f.verifier.Verify(token)
		wantUnauthenticated(t, err, errExpired)
	}
	_, err = f.verifier.Certificate(certificate)
	wantUnauthenticated(t, err, errExpired)

	f.setBack = true
	if _, err := f.verifier.Verify(f.accessToken(t, shop)); err != nil {
		t.Errorf("a new token: %v", err)
	}
}

func TestRepeatedPeriodAcceptsOnlyMarkedOrSelfSignedTokens(t *testing.T) {
	f := newFixture(t)
	f.Application(shop).SealedKey = []byte{1}
	f.Application(blog).SealedKey = nil
	old := f.accessToken(t, shop)

	f.clock.at = start.Add(8 * time.Hour)
	g, err := guard.Open(guard.Config{Wall: f.clock.now, Monotonic: func() time.Duration { return 0 }})
	if err != nil {
		t.Fatal(err)
	}
	f.verifier.revived = g.Revived

	f.clock.at = start
	_, err = f.verifier.Verify(old)
	wantUnauthenticated(t, err, errExpired)
	if _, err := f.verifier.Verify(f.accessToken(t, blog)); err != nil {
		t.Errorf("a token that the application signed: %v", err)
	}

	f.setBack = true
	f.clock.at = start.Add(-20 * time.Minute)
	marked := f.accessToken(t, shop)
	f.clock.at = start
	if _, err := f.verifier.Verify(marked); err != nil {
		t.Errorf("a token from a node whose clock was set back first: %v", err)
	}
}

func TestRevokePassesOnATokenThatSeemsExpired(t *testing.T) {
	f := newFixture(t)
	token := f.accessToken(t, shop)
	f.clock.at = start.Add(2 * AccessLifetime)
	if err := f.issuer.Revoke(t.Context(), &usecase.Call{}, token); err != nil {
		t.Fatal(err)
	}
	if f.revoked[0].Access == nil {
		t.Error("the token was treated as unknown")
	}
}
