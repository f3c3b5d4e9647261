package client

import (
	"context"

	"cryptoserve/api/credentials"
	"cryptoserve/engine/sys/filelock"
)

// Certificates extracts the X.509 certificates from PEM text. Use it before storing or forwarding a CA file, because
// such a file may also contain a private key or the secrets from initial setup. The result is empty but not nil if
// there are no certificates, because a nil Config.CA would make the client trust the system roots.
func Certificates(text []byte) []byte { return credentials.Certificates(text) }

// ScrubCredentials removes everything except certificates from the "ca" field of credentials.json or of an
// application's token file. If that field contained secrets, ScrubCredentials returns a warning that lists the secrets
// to rotate, even if the file cannot be rewritten. It ignores a path that is not a readable credential file.
func ScrubCredentials(ctx context.Context, path string) (warning string) {
	return credentials.Scrub(ctx, path)
}

// LockFile creates a lock file and waits for the lock, which is held until unlock is called or the process exits. On
// systems without file locks, it succeeds without locking.
func LockFile(ctx context.Context, path string) (unlock func(), err error) {
	lock, err := filelock.Wait(ctx, path)
	if err != nil {
		return nil, err
	}
	return func() { _ = lock.Close() }, nil
}
