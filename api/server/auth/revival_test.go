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

	f.clock.at = start.Add(uptime)
	if _, err := f.verifier.Verify(f.accessToken(t, shop)); err != nil {
		t.Errorf("a new token after the correction: %v", err)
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
