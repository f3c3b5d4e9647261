package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"cryptoserve/api/credentials"
)

// maxTokenFileBytes limits the size of a token file.
const maxTokenFileBytes = 64 << 10

// TokenFile is a TokenSource backed by the file that `cryptoserve app create --save` writes. It refreshes the tokens
// automatically and is safe for concurrent use. Processes on one host can share the file: one refreshes the tokens and
// the others read them.
//
// The file is replaced atomically. If it cannot be written, the new access token is still used, and the stored refresh
// token remains valid because the server supersedes it only when its successor is used.
type TokenFile struct {
	// Warn is called if the token file turns out to contain secrets that do not belong there (see ScrubCredentials).
	// The default logs the warning with slog. Set Warn before the first call of Token.
	Warn func(warning string)

	client *Client
	path   string
	now    func() time.Time

	mu          sync.Mutex
	scrubbed    bool
	access      string
	expiry      time.Time
	nextRefresh time.Time // earliest next refresh while the access token is valid
	rejected    string    // an unexpired access token that the server rejected
}

// NewTokenFile returns a TokenFile for path without reading it. c sends the refresh requests; its TokenSource is not
// used.
func NewTokenFile(c *Client, path string) (*TokenFile, error) {
	if c == nil || path == "" {
		return nil, errors.New("client: a TokenFile requires a Client and a path")
	}
	warn := func(warning string) { slog.Warn("credential file contained setup secrets", "detail", warning) }
	return &TokenFile{Warn: warn, client: c, path: path, now: time.Now}, nil
}

// Token returns a valid access token, refreshing it if it is about to expire.
func (f *TokenFile) Token(ctx context.Context) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	if now.Before(f.expiry.Add(-refreshMargin)) || now.Before(f.expiry) && now.Before(f.nextRefresh) {
		return f.access, nil
	}
	err := f.renew(ctx)
	f.nextRefresh = f.now().Add(refreshBackoff)
	if err != nil && !f.now().Before(f.expiry) {
		return "", err
	}
	return f.access, nil
}

// invalidate stops Token from returning an access token that the server rejected. The argument is the hash of the
// rejected Authorization header. The result is always true, because the next call to Token may obtain a new token.
func (f *TokenFile) invalidate(credential [32]byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if credentialDigest("Bearer "+f.access) == credential {
		f.rejected, f.access, f.expiry = f.access, "", time.Time{}
	}
	return true
}

// renew loads the tokens from the file. If the stored access token is about to expire, and no other process has
// refreshed it in the meantime, renew refreshes the tokens and saves them.
func (f *TokenFile) renew(ctx context.Context) error {
	if !f.scrubbed {
		f.scrubbed = true
		if warning := ScrubCredentials(ctx, f.path); warning != "" && f.Warn != nil {
			f.Warn(warning)
		}
	}
	if _, fresh, err := f.read(); fresh || err != nil {
		return err
	}
	path, err := filepath.EvalSymlinks(f.path)
	if err != nil {
		return fmt.Errorf("client: token file: %w", err)
	}
	// Continue without the lock if it cannot be created, as in a read-only directory. This is safe because the server
	// tolerates concurrent refreshes.
	lock, _ := credentials.Lock(ctx, path)
	defer func() { _ = lock.Close() }()
	doc, fresh, err := f.read()
	if fresh || err != nil {
		return err
	}
	refresh := doc.RefreshToken()
	if refresh == "" {
		return fmt.Errorf("client: the access token has expired and the token file contains no refresh token: %w", ErrNoToken)
	}
	answer, err := f.client.Refresh(ctx, refresh)
	if err != nil {
		return fmt.Errorf("client: refresh access token: %w", err)
	}
	f.access, f.expiry = answer.AccessToken, tokenExpiry(answer.AccessToken)
	doc.SetTokens(answer.AccessToken, answer.RefreshToken)
	if path, err := filepath.EvalSymlinks(f.path); err == nil {
		_ = credentials.Save(path, doc) // on failure, the stored refresh token remains valid
	}
	return nil
}

// read loads the access token from the file and reports whether it is valid for longer than refreshMargin.
func (f *TokenFile) read() (doc credentials.Document, fresh bool, err error) {
	doc, err = credentials.LoadDocument(f.path, maxTokenFileBytes)
	if _, malformed := errors.AsType[*credentials.FormatError](err); err != nil && !malformed {
		return nil, false, fmt.Errorf("client: token file: %w", err)
	}
	access, ok := doc.AccessToken()
	if !ok {
		return nil, false, fmt.Errorf("client: invalid token file; create one with 'cryptoserve app create "+
			"--save': %w", ErrNoToken)
	}
	ends := tokenExpiry(access)
	if access == f.rejected {
		ends = time.Time{}
	}
	if f.access == "" || ends.After(f.expiry) { // keep our token if it is newer, as when the file is read-only
		f.access, f.expiry = access, ends
	}
	return doc, f.now().Before(f.expiry.Add(-refreshMargin)), nil
}
