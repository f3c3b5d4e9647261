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

// maxTokenFileBytes is the longest file that a TokenFile reads.
const maxTokenFileBytes = 64 << 10

// TokenFile is a TokenSource over the file that `cryptoserve app create --save` writes. It keeps the tokens in it fresh, and any number of
// programs on a machine may share the file: one of them fetches new tokens, and the others read them. Goroutines may share it too.
//
// New tokens replace the file in one step. When they cannot be written they are used all the same, and the refresh token in the file stays
// good, since the server ends it only when its successor is shown.
type TokenFile struct {
	// Warn receives the warning of ScrubCredentials, which runs before the file is first used. The default logs it with
	// slog. Set it before the first call of Token.
	Warn func(warning string)

	client *Client
	path   string
	now    func() time.Time

	mu          sync.Mutex
	scrubbed    bool
	access      string
	expiry      time.Time
	nextRefresh time.Time // no refresh before this moment while the access token holds
	rejected    string    // an access token that the server did not take, although it should still hold
}

// NewTokenFile returns a TokenSource over a file. The client carries the refresh calls; its own TokenSource is not used. It reads nothing yet.
func NewTokenFile(c *Client, path string) (*TokenFile, error) {
	if c == nil || path == "" {
		return nil, errors.New("client: a TokenFile needs a Client and a path")
	}
	warn := func(warning string) { slog.Warn("a credential file held setup secrets", "detail", warning) }
	return &TokenFile{Warn: warn, client: c, path: path, now: time.Now}, nil
}

// Token returns an access token that holds for some time yet.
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

// invalidate stops Token from returning a token that the server rejected, and reports whether there may be another.
func (f *TokenFile) invalidate(credential [32]byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if credentialDigest("Bearer "+f.access) == credential {
		f.rejected, f.access, f.expiry = f.access, "", time.Time{}
	}
	return true
}

// renew takes the tokens of the file, and replaces them when they are about to end and nobody else has done so.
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
		return fmt.Errorf("client: the file of tokens: %w", err)
	}
	// The lock is unavailable in a read-only directory. The server tolerates concurrent refreshes.
	lock, _ := credentials.Lock(ctx, path)
	defer func() { _ = lock.Close() }()
	doc, fresh, err := f.read()
	if fresh || err != nil {
		return err
	}
	refresh := doc.RefreshToken()
	if refresh == "" {
		return fmt.Errorf("client: the access token has ended, and its file holds no refresh token: %w", ErrNoToken)
	}
	answer, err := f.client.Refresh(ctx, refresh)
	if err != nil {
		return fmt.Errorf("client: get a new access token: %w", err)
	}
	f.access, f.expiry = answer.AccessToken, tokenExpiry(answer.AccessToken)
	doc.SetTokens(answer.AccessToken, answer.RefreshToken)
	if path, err := filepath.EvalSymlinks(f.path); err == nil {
		_ = credentials.Save(path, doc) // see TokenFile
	}
	return nil
}

// read takes the access token of the file, and reports whether it remains valid for some time.
func (f *TokenFile) read() (doc credentials.Document, fresh bool, err error) {
	doc, err = credentials.LoadDocument(f.path, maxTokenFileBytes)
	if _, malformed := errors.AsType[*credentials.FormatError](err); err != nil && !malformed {
		return nil, false, fmt.Errorf("client: the file of tokens: %w", err)
	}
	access, ok := doc.AccessToken()
	if !ok {
		return nil, false, fmt.Errorf("client: the file is none that 'cryptoserve app create --save' writes: %w", ErrNoToken)
	}
	ends := tokenExpiry(access)
	if access == f.rejected {
		ends = time.Time{}
	}
	if f.access == "" || ends.After(f.expiry) { // a file that cannot be written has an older one
		f.access, f.expiry = access, ends
	}
	return doc, f.now().Before(f.expiry.Add(-refreshMargin)), nil
}
