//go:build e2e

package installtest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

const repositoryScript = "cryptoserve-repository.sh"

// verifyRepository follows the manual's verification. The verified script must then reject a modified index, and ignore
// the key file next to it, which the checksum does not cover.
func (m *host) verifyRepository() {
	m.t.Helper()
	script, err := os.ReadFile(filepath.Join(*packages, repositoryScript))
	if err != nil {
		m.t.Fatal(err)
	}
	m.requireOutput(manual(m.t, "Verify the signing key"), fmt.Sprintf("%x", sha256.Sum256(script)))

	m.run(`cp -r /srv/cryptoserve /srv/modified; cd /srv/modified
sed -i 's/^Label: .*/Label: Modified/' InRelease
echo another key >cryptoserve-archive-keyring.gpg`)
	m.requireFailure("sh /srv/modified/"+repositoryScript, "is not signed")
	m.run("cmp /srv/cryptoserve/cryptoserve-archive-keyring.gpg /usr/share/keyrings/cryptoserve-archive-keyring.gpg")
	m.run("rm -r /srv/modified")
}

// installClient installs the CLI, which must bring neither the server nor its service account.
func (m *host) installClient() {
	m.t.Helper()
	m.run(noninteractive + manual(m.t, "Workstations"))
	m.requireOutput("cryptoserve --version", version(m.t))
	m.run(`test -s /usr/share/man/man1/cryptoserve.1.gz; test ! -e /usr/bin/cryptoserved; test -z "$(getent passwd cryptoserve)"`)
}
