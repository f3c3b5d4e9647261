//go:build e2e && dist

package installtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// workstation is Debian 13, because Go programs do not start under the Wine of Debian 12.
var workstation = system{
	name:      "workstation-1", // increment when the package lists change
	suite:     "trixie",
	installed: basePackages + " unzip wine wine64 python3-venv python3-httpx python3-urllib3 python3-cryptography",
	cached:    "softhsm2",
}

const (
	desktopLogin = " login --server https://n1:8443 --ca ca.pem --user alice --password-stdin <password"
	asDesktopApp = " --token-file app.json --context user-pii"
)

// TestDistClients installs each client on a host without the server or a checkout, and uses a packaged node.
func TestDistClients(t *testing.T) {
	t.Parallel()
	l := newLabWith(t, workstation)
	node := l.start("n1", "10.78.9.1")
	node.run(noninteractive + manual(t, "From the repository"))
	node.run(begin + firstRun)

	desk := l.start("desk", "10.78.9.2")
	desk.resolve(node.name, node)
	desk.write("root", "/root/ca.pem", node.run("sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' /root/record.txt"))
	desk.write("root", "/root/password", node.run("cat /root/alice.password"))
	files := shell(t, *packages, "ls SHA256SUMS{,.asc} *.whl cryptoserve-cli-$VERSION-{linux,windows}-amd64.*")
	for _, file := range strings.Fields(files) {
		desk.copyPackage(filepath.Join(*packages, file), "/srv/cryptoserve/"+file)
	}
	desk.installClient()
	desk.requireOutput(l.block("start/install.md", "gpgv", "gpgv", "sqv"), ".whl: OK", ".zip: OK")
	desk.run("cd; cryptoserve" + desktopLogin)
	desk.run("cd; cryptoserve app create reports --grant user-pii --out-dir apps; mv apps/*.json app.json")

	desk.requireCiphertext("echo hello | cryptoserve encrypt" + asDesktopApp)
	desk.run("cd; tar -xzf /srv/cryptoserve/cryptoserve-cli-*-linux-amd64.tar.gz")
	desk.requireCiphertext("echo hello | cryptoserve-cli-*/cryptoserve encrypt" + asDesktopApp)
	desk.pythonSDK()
	desk.goSDK()
	desk.windowsCLI()
}

// requireCiphertext requires a command to print a ciphertext of "hello".
func (m *host) requireCiphertext(command string) {
	m.t.Helper()
	m.run("cd; " + command + " >ciphertext")
	m.requireOutput("cd; cryptoserve decrypt ciphertext"+asDesktopApp, "hello")
}

func (m *host) pythonSDK() {
	m.t.Helper()
	const page = "develop/python-sdk.md"
	m.run(noninteractive + "cd\n" + m.block(page, "pip install"))
	m.write("root", "/root/shop.py", m.block(page, "crypto = CryptoServe(")+`print(crypto.encrypt_string("hello", context="user-pii"))`)
	m.requireCiphertext("venv/bin/python shop.py")
}

// goSDK builds the manual's program in a temporary directory without a module proxy, and runs it on the host.
func (m *host) goSDK() {
	m.t.Helper()
	const page = "develop/go-sdk.md"
	dir := m.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(m.block(page, "package main")), 0o600); err != nil {
		m.t.Fatal(err)
	}
	shell(m.t, dir, "export GOPROXY=off CGO_ENABLED=0\ngo mod init example.com/shop\n"+
		m.block(page, "tar -x", "/srv/cryptoserve", `"$DIST"`, "VERSION", "$VERSION")+"go build -trimpath")
	m.copyPackage(filepath.Join(dir, "shop"), "/root/shop")
	m.requireCiphertext("chmod +x shop; echo hello | ./shop")
}

func (m *host) windowsCLI() {
	m.t.Helper()
	m.run("cd; unzip -j /srv/cryptoserve/cryptoserve-cli-*-windows-amd64.zip '*.exe'")
	// Wine's services outlive the command that starts them, so they must not inherit its output.
	m.run("cd; mkdir .wine; { wineserver --persistent; wine wineboot --init; } </dev/null >wine.log 2>&1")
	const cli = "WINEDEBUG=-all wine cryptoserve.exe"
	m.run("cd; " + cli + desktopLogin + "; test -s .wine/drive_c/users/root/.cryptoserve/credentials.json")
	m.requireCiphertext("echo hello | " + cli + " encrypt" + asDesktopApp)
	m.requireOutput("cd; "+cli+" decrypt ciphertext"+asDesktopApp, "hello")

	m.run("cd; head -c 20M /dev/urandom >large; echo replace this >copy")
	m.run("cd; " + cli + ` encrypt large -o 'C:\large.enc'` + asDesktopApp)
	m.run("cd; " + cli + ` decrypt 'C:\large.enc' -o copy` + asDesktopApp + "; cmp large copy")

	if out := m.run("cd; " + cli + " app create desk --grant user-pii --save"); strings.Contains(out, "other users") {
		m.t.Errorf("the CLI warns about Unix permissions, which Windows does not have:\n%s", out)
	}
	m.run("cd; " + cli + " logout")

	// File locks keep concurrent commands from using the same refresh token.
	locks := filepath.Join(m.t.TempDir(), "filelock.exe")
	shell(m.t, "../../..", "GOOS=windows tools/dev/gotest.sh -c -o "+locks+" ./engine/sys/filelock")
	m.copyPackage(locks, "/root/filelock.exe")
	m.requireOutput("cd; wine filelock.exe", "PASS")
}
