package client

import (
	"context"

	"cryptoserve/api/credentials"
	"cryptoserve/engine/sys/filelock"
)

// Certificates returns the X.509 certificates in a PEM text and nothing else of it. Use it before storing or
// forwarding a CA file, which may also hold a private key or a setup record. The result is never nil, so a text
// without certificates does not select the system roots when it is used as Config.CA.
func Certificates(text []byte) []byte { return credentials.Certificates(text) }

// ScrubCredentials removes everything but certificates from the "ca" member of a credential file: credentials.json or
// the token file of an application. If that member held secrets, it returns a warning for the user that says what to
// rotate, even if the file cannot be rewritten. It ignores a path that is not a readable credential file.
func ScrubCredentials(ctx context.Context, path string) (warning string) {
	return credentials.Scrub(ctx, path)
}

// LockFile creates a lock file and waits for its lock, which is released by unlock or when the process exits. Where
// the operating system or the file system has no locks, it succeeds without excluding anyone.
func LockFile(ctx context.Context, path string) (unlock func(), err error) {
	lock, err := filelock.Wait(ctx, path)
	if err != nil {
		return nil, err
	}
	return func() { _ = lock.Close() }, nil
}
