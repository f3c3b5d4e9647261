//go:build !race

package systemtest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
	"go.yaml.in/yaml/v4"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

// formSteps are the steps of testdata/forms.yaml that neither a form nor the API can perform.
var formSteps = map[string]func(*formRun){
	"generate a key":        (*formRun).generateKey,
	"issue a certificate":   (*formRun).issueCertificate,
	"create a KMIP object":  (*formRun).createKMIPObject,
	"import a legacy key":   (*formRun).importLegacyKey,
	"request a join":        (*formRun).requestJoin,
	"stop the second node":  func(r *formRun) { r.joiner.kill() },
	"start another cluster": func(r *formRun) { r.replaceNode() },
	"submit all queries":    (*formRun).submitQueries,
}

func newFormRun(t *testing.T) *formRun {
	t.Helper()
	kmipAddress := programs.FreeAddress(t)
	r := &formRun{t: t, variables: map[string]string{"kmip": kmipAddress, "password": "correct horse battery"}}

	r.replaceNode("--vault", "--kmip", kmipAddress, "--config", writeTempFile(t, formSettings(t)))
	r.variables["vault"] = r.node.file("vault.token")
	return r
}

// replaceNode continues on the only node of a new cluster, and sets $owner and $node.
func (r *formRun) replaceNode(flags ...string) {
	if r.node != nil {
		r.node.kill()
	}

	dir := filepath.Join(r.t.TempDir(), "node-1")
	r.node = start(r.t, dir, slices.Concat(memberArgs(r.t, dir), []string{"--audit", "relaxed"}, flags)...)
	r.variables["owner"] = r.node.file("owner.token")
	r.variables["node"] = requestOK[wire.Cluster](r.node.as("owner.token"), http.MethodGet, "/api/v1/cluster", nil).Node
}

// formSettings returns a configuration with a DNS name for certificates, and a key store with a key pair to adopt.
func formSettings(t *testing.T) []byte {
	t.Helper()
	_, err := exec.LookPath("pkcs11-tool")
	testenv.Require(t, err)
	token := foreignToken{t, hsmtest.SoftHSM(t)}
	token.generate("EC:prime256v1", "issuing-ca", "01")

	settings, err := yaml.Marshal(map[string]any{
		"names": []string{"127.0.0.1", "keys.example.com"},
		"hsm":   map[string]any{"stores": []config.StoreConfig{token.store("pki", hsmtest.PIN, "default")}},
	})
	noError(t, err)
	return settings
}

// importLegacyKey imports master key 1 of upstream CryptoServe.
func (r *formRun) importLegacyKey() {
	t := r.t
	env := []string{
		"CRYPTOSERVE_SERVER=" + r.node.url, "CRYPTOSERVE_CA=" + filepath.Join(r.node.dir, "ca.pem"),
		"CRYPTOSERVE_TOKEN_FILE=" + filepath.Join(r.node.dir, "owner.token"), "CRYPTOSERVE_HOME=" + t.TempDir(),
	}
	mustExec(t, env, cliPath(t), "import-legacy",
		"--master-file", writeTempFile(t, []byte(rand.Text())),
		"--salt-file", writeTempFile(t, []byte(rand.Text())),
		"--keys", writeTempFile(t, []byte("id,context,tenant_id,version\nkey_1,general,tenant_1,1\n")))
}

// generateKey sets $publicKey and $jwks.
func (r *formRun) generateKey() {
	public, _, err := ed25519.GenerateKey(rand.Reader)
	noError(r.t, err)
	der, err := x509.MarshalPKIXPublicKey(public)
	noError(r.t, err)

	r.variables["publicKey"] = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	r.variables["kid"] = rand.Text()
	r.variables["jwks"] = fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":%q,"x":%q}]}`,
		r.variables["kid"], base64.RawURLEncoding.EncodeToString(public))
}

// issueCertificate sets $chain for the request in $csr.
func (r *formRun) issueCertificate() {
	r.variables["chain"] = string(newTestCA(r.t).issue([]byte(r.variables["csr"]), 100*24*time.Hour))
}

// createKMIPObject sets $object to a key that is locked as sensitive.
func (r *formRun) createKMIPObject() {
	pair, err := tls.X509KeyPair([]byte(r.node.file("kmip-client.pem")), []byte(r.node.file("kmip-client.key")))
	noError(r.t, err)
	settings := r.node.transport().TLSClientConfig
	settings.Certificates = []tls.Certificate{pair}
	conn, err := tls.Dial("tcp", r.variables["kmip"], settings)
	noError(r.t, err)
	defer conn.Close()

	stream := ttlv.NewStream(conn, 0)
	send := func(payload kmip.OperationPayload) kmip.OperationPayload {
		request := kmip.NewRequestMessage(kmip.V1_4, payload)
		var response kmip.ResponseMessage
		noError(r.t, stream.RoundTrip(&request, &response))
		noError(r.t, response.BatchItem[0].Err())
		return response.BatchItem[0].ResponsePayload
	}

	created := send(&payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey,
		TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
		}},
	})
	r.variables["object"] = created.(*payloads.CreateResponsePayload).UniqueIdentifier

	send(&payloads.ModifyAttributeRequestPayload{
		UniqueIdentifier: r.variables["object"],
		Attribute:        kmip.Attribute{AttributeName: kmip.AttributeNameSensitive, AttributeValue: true},
	})
}

// requestJoin starts a node with the invitation in $joinCode, and sets $join and $fingerprint.
func (r *formRun) requestJoin() {
	t := r.t
	dir := filepath.Join(t.TempDir(), "node-2")
	r.joiner, _ = launch(t, append(memberArgs(t, dir), "--join", r.variables["joinCode"])...)

	r.variables["join"] = r.joiner.awaitLine("join ")
	r.variables["fingerprint"] = r.joiner.awaitLine("fingerprint ")
}

// submitQueries submits the filters and tests the settings of every tab and every page of the cluster settings.
func (r *formRun) submitQueries() {
	b := r.browser(&formCase{})
	paths := []string{"/console/"}

	for i := 0; i < len(paths); i++ {
		page := b.load(&url.URL{Path: paths[i]}, nil)
		for _, path := range navigationPaths(page) {
			if !slices.Contains(paths, path) {
				paths = append(paths, path)
			}
		}

		for _, f := range page.forms() {
			isSearch := attribute(f.node, "role") == "search"
			if isSearch || f.posts() && !f.press("Test") {
				continue
			}
			if result := b.send(f); result.status != http.StatusOK {
				r.t.Errorf("a form of %s got status %d: %s", paths[i], result.status, result.text())
			}
		}
	}
}

func navigationPaths(p *webPage) (paths []string) {
	for _, nav := range elements(p.root, "nav") {
		for _, link := range elements(nav, "a") {
			paths = append(paths, attribute(link, "href"))
		}
	}

	for _, link := range elements(p.root, "a") {
		if to, err := url.Parse(attribute(link, "href")); err == nil && strings.HasPrefix(to.Path, "/console/cluster-settings/") {
			paths = append(paths, to.Path)
		}
	}
	return paths
}
