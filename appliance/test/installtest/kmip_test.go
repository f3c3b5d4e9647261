//go:build e2e

package installtest

// locateAll is a KMIP 1.4 Locate request without attributes, in base64.
const locateAll = "QgB4AQAAAGBCAHcBAAAAOEIAaQEAAAAgQgBqAgAAAAQAAAABAAAAAEIAawIAAAAEAAAABA" +
	"AAAABCAA0CAAAABAAAAAEAAAAAQgAPAQAAABhCAFwFAAAABAAAAAgAAAAAQgB5AQAAAAA="

// kmip follows the manual to enable KMIP on this host's node and enroll a client, which then sends a request.
func (m *host) kmip() {
	m.t.Helper()
	m.run(as("alice") + "cd /root\n" + m.block("operate/kmip.md", "cryptoserve kmip enroll db-1"))
	m.run(`printf '\nkmip:\n  listen: 127.0.0.1:5696\n' >>/etc/cryptoserve/config.yaml; systemctl restart cryptoserve`)
	m.run("cd /root; " + kmipLocate("127.0.0.1"))
}

// kmipLocate returns a script that succeeds if the client db-1, whose files are in the current directory, can send a
// request to a server.
func kmipLocate(server string) string {
	const resultSuccess = "42007f050000000400000000"
	return "echo " + locateAll + ` | base64 -d >request
curl -sSf --retry 60 --retry-delay 1 --retry-all-errors --cacert db-1-ca.pem --cert db-1.pem --key db-1.key \
	-H 'Content-Type: application/octet-stream' --data-binary @request --output response https://` + server + `:5696/kmip
od -An -v -tx1 response | tr -d ' \n' | grep ` + resultSuccess
}
