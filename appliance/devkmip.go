package appliance

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"strings"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/applications"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/certfile"
)

// Names that 'dev --kmip' uses.
const (
	devKMIPName            = "kmip" // of the store and its first client
	devKMIPCertificateFile = "kmip-client.pem"
	devKMIPKeyFile         = "kmip-client.key"
)

// devKMIPRenewal is the remaining validity below which a start renews the client certificate.
const devKMIPRenewal = 30 * 24 * time.Hour

// writeDevKMIPClient enrolls a KMIP client and writes its certificate and key. The key of an earlier start is kept while
// it is enrolled, because clients have copies.
func (n *node) writeDevKMIPClient(ctx context.Context) error {
	tenant := n.cluster.View().TenantNamed(initialTenant) // writeDevCredentials has found it
	call := n.engine.Admission.ApplianceCall("dev-start", tenant.ID)
	certificateFile, keyFile := n.cfg.Dir().Path(devKMIPCertificateFile), n.cfg.Dir().Path(devKMIPKeyFile)
	if old, err := tls.LoadX509KeyPair(certificateFile, keyFile); err == nil {
		if app := n.engine.Authn.ApplicationByCertificate(sha256.Sum256(old.Leaf.RawSubjectPublicKeyInfo)); app != nil {
			if host.Now().Add(devKMIPRenewal).Before(old.Leaf.NotAfter) {
				return nil
			}
			client, err := n.engine.Applications.RenewKMIPClient(ctx, call, app.ID, applications.KMIPCredential{})
			if err != nil {
				return err
			}
			return atomicfile.Replace(certificateFile, certfile.EncodePEM(client.Certificate))
		}
	}
	// An application has one key. If the first client's key is in another node's directory, or lost, a further client
	// shares its store.
	enrollment := applications.KMIPEnrollment{Name: devKMIPName}
	if n.cluster.View().Tenant(tenant.ID).SecretStore(devKMIPName) != nil {
		enrollment = applications.KMIPEnrollment{Name: devKMIPName + "-" + strings.ToLower(rand.Text()[:8]), Store: devKMIPName}
	}
	key, request, err := certfile.NewClientKey(certfile.P256, enrollment.Name)
	if err != nil {
		return err
	}
	defer clear(key)
	enrollment.CSR = request
	client, err := n.engine.Applications.EnrollKMIPClient(ctx, call, enrollment)
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(keyFile, key); err != nil {
		return err
	}
	return atomicfile.Replace(certificateFile, certfile.EncodePEM(client.Certificate))
}
