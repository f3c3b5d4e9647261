package config

import (
	"crypto/x509"
	"sync"
	"sync/atomic"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sensitive"
)

// credentials holds the secret and the CA certificates of an HTTP client. If their files are unusable at first, only
// that client's requests fail, until the files are repaired.
type credentials struct {
	read       func() (sensitive.Bytes, *x509.CertPool, error)
	file, what string         // of the secret
	roots      *x509.CertPool // nil for the system roots; otherwise empty until load has succeeded
	fill       sync.Once
	current    atomic.Pointer[func() string]
}

// unreadSecret stands in for a secret that credentials.secret provides.
func unreadSecret() sensitive.Bytes { return sensitive.New([]byte("to be read")) }

func openCredentials(
	file, what string, hasCA bool, read func() (sensitive.Bytes, *x509.CertPool, error),
) *credentials {
	c := &credentials{read: read, file: file, what: what}
	if hasCA {
		c.roots = x509.NewCertPool()
	}
	_ = c.load() // UnusableFiles and each request report the error
	return c
}

// load reads the files, unless it has succeeded before.
func (c *credentials) load() error {
	if c.current.Load() != nil {
		return nil
	}
	secret, roots, err := c.read()
	defer secret.Destroy()
	if err != nil {
		return err
	}
	c.fill.Do(func() {
		if roots != nil {
			*c.roots = *roots
		}
		c.current.Store(new(host.RotatingSecret(c.file, c.what, secret)))
	})
	return nil
}

// secret returns the current secret, or "" while load fails.
func (c *credentials) secret() string {
	if c.load() != nil {
		return ""
	}
	return (*c.current.Load())()
}
