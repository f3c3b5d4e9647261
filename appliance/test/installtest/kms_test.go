//go:build e2e

package installtest

// kmsPlugin follows the manual to set up the Kubernetes KMS plugin for this host's node, and runs it under its unit.
func (m *host) kmsPlugin() {
	m.t.Helper()
	const page = "operate/kubernetes-kms.md"
	m.run(as("alice") + "cd /root\n" + m.block(page, "cryptoserve app create"))
	m.requireOutput(noninteractive+"cd /root\n"+m.block(page, "systemctl enable"), "nothing was started", "ok key_kubernetes_")
	m.run(`cd /usr/share/doc/cryptoserve-kms
grep -q google.golang.org/grpc copyright; grep -q k8s.io/kms cryptoserve-kms.cdx.json
test -s /usr/share/cryptoserve-kms/encryption-configuration.yaml
systemd-analyze security --offline=true --threshold=20 /usr/lib/systemd/system/cryptoserve-kms.service`)
	m.requireOutput("stat -c '%U %a' /run/cryptoserve-kms/kms.sock", "cryptoserve-kms 600")

	// An empty gRPC message has five zero bytes.
	const status = `head -c 5 /dev/zero | curl -sS --http2-prior-knowledge --unix-socket /run/cryptoserve-kms/kms.sock \
	-H 'Content-Type: application/grpc' --data-binary @- --output - http://localhost/v2.KeyManagementService/Status`
	const healthy = "\x02v2\x12\x02ok"
	m.requireOutput(status, healthy, "key_kubernetes_")
	// The working directory stands in for the mount in kube-apiserver's pod.
	m.requireOutput("cd /run/cryptoserve-kms; systemctl restart cryptoserve-kms; test -S kms.sock\n"+status, healthy)

	m.run(noninteractive + `apt-get purge --yes cryptoserve-kms
test ! -e /run/cryptoserve-kms/kms.sock; test -s /etc/cryptoserve-kms/credential.json`)
}
