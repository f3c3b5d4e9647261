package server_test

import (
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const (
	currentApplicationPath = "/api/v1/auth/application"

	// The public key is from RFC 8032 section 7.1.
	sampleClientKey   = `"client_key":{"public_key":"11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=","name":"web"}`
	sampleClientKeyID = "ck_21fe31dfa154a261626bf854"
	addClientKey      = "POST " + applicationPath + "/client-keys {" + sampleClientKey + "}"
)

// sdkClient returns a Go client whose responses are dated by the node's test clock.
func (f *fixture) sdkClient(token string) *client.Client {
	f.tb.Helper()
	transport := f.transport(f.tb, true)
	c, err := client.New(client.Config{
		Server: f.url, Token: client.StaticToken(token),
		Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
			resp, err := transport.RoundTrip(r)
			if err == nil {
				resp.Header.Set("Date", f.Clock.Now().UTC().Format(http.TimeFormat))
			}
			return resp, err
		}),
	})
	f.Check(err)
	return c
}

// newAdministrator returns a client with a new session, which is valid at the current time of the test clock.
func (f *fixture) newAdministrator(name string) *client.Client {
	f.tb.Helper()
	id, now := "user_"+name, f.Clock.Now()
	f.Apply(command.CreateUser{User: entity.User{
		ID: id, Tenant: enginetest.TenantID, Name: name, Status: entity.Enabled,
		Roles: []entity.Role{entity.Admin},
	}}, command.CreateSession{Session: entity.Session{
		Hash: enginetest.SessionHash(id), User: id, Tenant: enginetest.TenantID, CreatedAt: now.UnixMilli(),
		ExpiresAt: now.Add(24 * time.Hour).UnixMilli(),
	}})
	return f.sdkClient(enginetest.SessionToken(id))
}

// newCredentials adds a client key to the fixture's application and returns the content of its credential file.
func (f *fixture) newCredentials(admin *client.Client) credentials.App {
	f.tb.Helper()
	key, public, err := credentials.GenerateClientKey()
	f.Check(err)
	issued, err := admin.AddClientKey(f.tb.Context(), f.app.ID, wire.AddClientKeyRequest{
		ClientKey: wire.NewClientKey{PublicKey: base64.StdEncoding.EncodeToString(public)},
	})
	f.Check(err)
	key.ID, key.Application, key.Tenant = issued.ClientKeyID, f.app.ID, issued.Application.TenantID
	return credentials.App{
		AppID: f.app.ID, AccessToken: issued.AccessToken, RefreshToken: issued.RefreshToken, ClientKey: key,
	}
}

func isUnauthenticated(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Status == http.StatusUnauthorized
}

// TestReplicasShareReadOnlyCredential runs three clients on one credential file until long after its refresh token has
// expired, and then revokes the application's credentials.
func TestReplicasShareReadOnlyCredential(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	file := f.newCredentials(f.newAdministrator("first"))
	path := filepath.Join(t.TempDir(), "app.json")
	f.Check(credentials.Save(path, file))
	f.Check(os.Chmod(path, 0o400))
	before, err := os.Stat(path)
	f.Check(err)
	var replicas []*client.Client
	for range 3 {
		c := f.sdkClient("")
		source, err := client.NewTokenFile(c, path)
		f.Check(err)
		replicas = append(replicas, c.WithToken(source))
	}
	request := wire.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello")}
	for _, pause := range []time.Duration{0, time.Hour, time.Hour, auth.RefreshLifetime, 400 * 24 * time.Hour} {
		f.Clock.Advance(pause)
		for i, c := range replicas {
			if _, err := c.Encrypt(t.Context(), request); err != nil {
				t.Fatalf("replica %d after a pause of %s: %v", i, pause, err)
			}
		}
	}
	if _, err := replicas[0].Refresh(t.Context(), file.RefreshToken); !isUnauthenticated(err) {
		t.Errorf("the file's refresh token has not expired: %v", err)
	}
	// Root can write to a read-only file, so check that no client did.
	if after, err := os.Stat(path); err != nil || !os.SameFile(before, after) || !after.ModTime().Equal(before.ModTime()) {
		t.Errorf("the file was written: %v", err)
	}
	f.Check(f.newAdministrator("second").RevokeTokens(t.Context(), f.app.ID))
	for i, c := range replicas {
		if _, err := c.Encrypt(t.Context(), request); !isUnauthenticated(err) {
			t.Errorf("replica %d after the revocation: %v", i, err)
		}
	}
}

// TestRemovingClientKeyRevokesItsFile checks that no credential in a removed key's file works, and that another file
// is unaffected.
func TestRemovingClientKeyRevokesItsFile(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	admin := f.newAdministrator("first")
	removed, kept := f.newCredentials(admin), f.newCredentials(admin)
	use := func(file credentials.App) map[string]error {
		signed, err := file.ClientKey.Sign(f.Clock.Now())
		f.Check(err)
		errs := map[string]error{}
		_, errs["client key"] = f.sdkClient(signed).CurrentApplication(t.Context())
		_, errs["access token"] = f.sdkClient(file.AccessToken).CurrentApplication(t.Context())
		_, errs["refresh token"] = admin.Refresh(t.Context(), file.RefreshToken)
		return errs
	}
	f.Check(admin.RemoveClientKey(t.Context(), f.app.ID, removed.ClientKey.ID))
	for name, err := range use(removed) {
		if !isUnauthenticated(err) {
			t.Errorf("%s of the removed key's file: %v", name, err)
		}
	}
	for name, err := range use(kept) {
		if err != nil {
			t.Errorf("%s of the other file: %v", name, err)
		}
	}
	kept.ClientKey.PrivateKey = removed.ClientKey.PrivateKey
	if err := use(kept)["client key"]; !isUnauthenticated(err) {
		t.Errorf("a token signed with the wrong private key: %v", err)
	}
}

// TestUnsavedRefreshKeepsItsExpiry simulates a client that ignores the client key and has a read-only file. It always
// presents the original refresh token.
func TestUnsavedRefreshKeepsItsExpiry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	admin := f.newAdministrator("first")
	file := f.newCredentials(admin)
	family := func() wire.TokensFamily {
		tokens, err := admin.ApplicationTokens(t.Context(), f.app.ID)
		f.Check(err)
		return tokens.RefreshFamilies[0]
	}
	original := family()
	for range 2 {
		f.Clock.Advance(time.Hour)
		_, err := admin.Refresh(t.Context(), file.RefreshToken)
		f.Check(err)
	}
	if got := family(); !got.Unsaved || got.ExpiresAt != original.ExpiresAt {
		t.Errorf("family %+v, want the expiry %s", got, original.ExpiresAt)
	}
}
