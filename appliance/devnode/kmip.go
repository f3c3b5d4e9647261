package devnode

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"strings"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/unattended"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/certfile"
)

// Names that 'dev --kmip' uses.
const (
	kmipName            = "kmip" // of the store and its first client
	kmipCertificateFile = "kmip-client.pem"
	kmipKeyFile         = "kmip-client.key"
)

// kmipRenewal is the remaining validity below which a start renews the client certificate.
const kmipRenewal = 30 * 24 * time.Hour

// WriteKMIPClient enrolls a KMIP client and writes its certificate and key. The key of an earlier start is kept while
// it is enrolled, because clients have copies.
func WriteKMIPClient(ctx context.Context, n *unattended.Node) error {
	tenant := n.View().TenantNamed(n.TenantName) // WriteCredentials has found it
	call := n.Engine.Admission.ApplianceCall("dev-start", tenant.ID)
	certificateFile, keyFile := n.Dir.Path(kmipCertificateFile), n.Dir.Path(kmipKeyFile)
	if old, err := tls.LoadX509KeyPair(certificateFile, keyFile); err == nil {
		if app := n.Engine.Authn.ApplicationByCertificate(sha256.Sum256(old.Leaf.RawSubjectPublicKeyInfo)); app != nil {
			if host.Now().Add(kmipRenewal).Before(old.Leaf.NotAfter) {
				return nil
			}
			client, err := n.Engine.Applications.RenewKMIPClient(ctx, call, app.ID, applications.KMIPCredential{})
			if err != nil {
				return err
			}
			return atomicfile.Replace(certificateFile, certfile.EncodePEM(client.Certificate))
		}
	}
	// An application has one key. If the first client's key is in another node's directory, or lost, a further client
	// shares its store.
	enrollment := applications.KMIPEnrollment{Name: kmipName}
	if n.View().Tenant(tenant.ID).SecretStore(kmipName) != nil {
		enrollment.Name += "-" + strings.ToLower(rand.Text()[:8])
		enrollment.Store = kmipName
	}
	key, request, err := certfile.NewClientKey(certfile.P256, enrollment.Name)
	if err != nil {
		return err
	}
	defer clear(key)
	enrollment.CSR = request
	client, err := n.Engine.Applications.EnrollKMIPClient(ctx, call, enrollment)
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(keyFile, key); err != nil {
		return err
	}
	return atomicfile.Replace(certificateFile, certfile.EncodePEM(client.Certificate))
}
