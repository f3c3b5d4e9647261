//go:build e2e

package installtest

// pkcs11Module installs the PKCS#11 module, and checks that p11-kit loads it and that it finds its helper process.
func (m *host) pkcs11Module() {
	m.t.Helper()
	m.run(noninteractive + "apt-get install --yes --no-install-recommends cryptoserve-pkcs11 p11-kit")
	m.run(m.line("develop/pkcs11.md", "MODULE=") + `
test -s "$MODULE"
cd /usr/share/doc/cryptoserve-pkcs11
grep -q golang.org/x/sys copyright; grep -q golang.org/x/sys cryptoserve-pkcs11.cdx.json
sed /^ca:/d /usr/share/cryptoserve-pkcs11/pkcs11.example.yaml >/etc/cryptoserve/pkcs11.yaml`)
	m.requireOutput("p11-kit list-modules", "libcryptoserve-pkcs11.so", "token: signing")
	m.run(noninteractive + "apt-get purge --yes cryptoserve-pkcs11; rm /etc/cryptoserve/pkcs11.yaml")
}
