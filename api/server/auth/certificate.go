package auth

import (
	"crypto/sha256"
	"crypto/x509"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/certfile"
)

// Certificate authenticates an application by its client certificate. The TLS handshake must already have verified
// possession of the private key. Errors have kind fault.Unauthenticated.
//
// The issuer is ignored; instead, the SHA-256 of the certificate's SubjectPublicKeyInfo must be in the application's
// record. The certificate must be currently valid, and any extended key usage must allow client authentication (RFC
// 5280 section 4.2.1.12).
func (v *Verifier) Certificate(certificate *x509.Certificate) (*rbac.Subject, error) {
	now := v.now()
	app := v.directory.ApplicationByCertificate(sha256.Sum256(certificate.RawSubjectPublicKeyInfo))
	weakness := strength.RejectedKey(v.fips, certificate.PublicKey)
	switch {
	case now.Before(certificate.NotBefore):
		return nil, invalidCertificate(app, errNotYetValid, "is not valid yet; check the clocks")
	case now.After(certificate.NotAfter), v.revived(certificate.NotBefore.UnixMilli(), certificate.NotAfter.UnixMilli()):
		return nil, invalidCertificate(app, errExpired, "has expired; renew it")
	case !certfile.AllowsUsage(certificate, x509.ExtKeyUsageClientAuth):
		return nil, invalidCertificate(app, errCertificateUsage, "has the wrong extended key usage; add clientAuth")
	case weakness != "":
		return nil, invalidCertificate(app, errWeakKey, "has "+weakness+", which FIPS mode forbids; use "+strength.GoodKey)
	case app == nil:
		return nil, unauthenticated(errUnknownApplication)
	case app.Status != entity.Enabled:
		return nil, unauthenticatedAs(app, errDisabled)
	}
	// The engine caches authorization decisions per subject, so return the same subject for every request that presents
	// this certificate.
	hash := sha256.Sum256(certificate.Raw)
	if s, ok := v.certified.GetIfPresent(hash); ok && s.ID == app.ID && s.Tenant == app.Tenant && s.Credential == app.KeyID {
		return s, nil
	}
	s := &rbac.Subject{
		Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID, Creator: app.CreatedBy, ByCertificate: true,
		Expires: certificate.NotAfter,
	}
	v.certified.Set(hash, s)
	return s, nil
}

// invalidCertificate explains a problem that the certificate itself shows, whether or not its key is registered.
func invalidCertificate(app *entity.Application, cause fault.Cause, problem string) error {
	return unauthenticatedAs(app, explained(cause, "invalid-certificate", "the client certificate "+problem))
}
