//go:build e2e && clients

package installtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestThirdPartyClients runs the tests of tools/dev/clients, and PyKMIP, against an installed node. The clients run
// outside the container, in its network namespace. `make test-clients-installed` installs them.
func TestThirdPartyClients(t *testing.T) {
	m := newLab(t).start("n1", "10.78.0.1")
	m.run(noninteractive + manual(t, "From the repository"))
	m.run(begin + "sed -i 's/^listen: .*/listen: 127.0.0.1:8443/' " + configFile + "; systemctl restart cryptoserve")
	m.run(`sed -i 's/, bob//' /root/first-run.yaml
cryptoserve init --file /root/first-run.yaml -o /media/share/record.txt`)
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(m.state, "share")
	outside := func(script string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "nsenter", "--net="+filepath.Join(m.state, "nodes", m.name, "net"), "bash", "-euc", script)
		cmd.Dir, cmd.Stdout, cmd.Stderr = dir, t.Output(), t.Output()
		cmd.Env = append(os.Environ(), "ROOT="+root, "PATH="+root+"/bin:"+os.Getenv("PATH"), "CRYPTOSERVE_HOME="+dir+"/alice",
			"CRYPTOSERVE_SERVER=https://127.0.0.1:8443", "CRYPTOSERVE_CA="+dir+"/ca.pem")
		if err := cmd.Run(); err != nil {
			t.Fatalf("%s: %v", script, err)
		}
	}
	outside(`openssl x509 -in record.txt -out ca.pem
sed -n 's/.*alice .*first password //p' record.txt | cryptoserve login --user alice --password-stdin
cryptoserve cluster settings set vault.enabled=true kmip.listen=127.0.0.1:5696
cryptoserve secret store create secret`)

	const page = "operate/kmip.md"
	m.write("root", "/media/share/pykmip.conf",
		m.block(page, "[client]", "node-1.example.com, node-2.example.com, node-3.example.com", "127.0.0.1"))
	outside(m.block(page, "kmip enroll db-1"))
	m.run("cd /media/share; " + kmipLocate("127.0.0.1")) // waits for the port
	outside(`/usr/bin/python3 "$ROOT/appliance/test/systemtest/testdata/pykmip_calls.py" lifecycle`)

	// The recovery test starts its own nodes.
	outside(`cd "$ROOT/tools/dev/clients"; clients.test -test.v -test.skip Recovery -installed -programs "$ROOT/bin"`)
}
