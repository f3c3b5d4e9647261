package host

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"cryptoserve/engine/secret"
	"cryptoserve/engine/sys/userfile"
)

// maxFileBytes limits the size of operator-provided files, such as the configuration, certificates and PINs.
const maxFileBytes = 4 << 20

// ReadText reads a text file and passes its content through parse.
func ReadText(path string, parse func([]byte) ([]byte, error)) ([]byte, error) {
	raw, err := userfile.Read(context.Background(), path, maxFileBytes)
	if err == nil {
		raw, err = parse(raw)
	}
	if wrong := (*userfile.Error)(nil); errors.As(err, &wrong) {
		return nil, fmt.Errorf("%w: %s", err, wrong.Hint)
	}
	return raw, err
}

// ReadPEM reads a PEM file and normalizes its encoding.
func ReadPEM(path string) ([]byte, error) {
	return ReadText(path, func(raw []byte) ([]byte, error) { return userfile.PEM(raw), nil })
}

// ReadCertPool reads a file of certificates in PEM.
func ReadCertPool(path string) (*x509.CertPool, error) {
	text, err := ReadPEM(path)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", path, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, errors.New(path + " contains no PEM certificate")
	}
	return pool, nil
}

// ReadPIN reads a PIN with ReadSecret.
func ReadPIN(path string) (secret.Bytes, error) { return ReadSecret(path, "PIN") }

// ReadSecret reads a one-line secret from a file that only its owner can access. It rejects ambiguous content instead
// of guessing, because a wrong guess at a PIN would use up one of the HSM's login attempts. The "what" argument names
// the secret in error messages.
func ReadSecret(path, what string) (secret.Bytes, error) {
	info, err := os.Stat(path)
	if err != nil {
		return secret.Bytes{}, fmt.Errorf("the %s file cannot be read: %w", what, err)
	}
	others := fs.FileMode(0o077)
	if isCredential(path) {
		others = 0o007 // systemd grants access with an ACL, which shows in the group bits
	}
	if info.Mode().Perm()&others != 0 {
		return secret.Bytes{}, fmt.Errorf("the %s file %s is accessible to other users (mode %04o); run chmod 600 "+
			"on it", what,
			path, info.Mode().Perm())
	}
	line, err := ReadText(path, userfile.PIN)
	if err != nil {
		return secret.Bytes{}, fmt.Errorf("cannot use the %s file %s: %w", what, path, err)
	}
	return secret.New(line), nil
}
