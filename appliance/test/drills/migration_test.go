package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

// newHSMFunc returns an initialized, empty HSM that cannot wrap keys.
type newHSMFunc func(*testing.T) hsm.Config

// newLuna returns a simulated Thales Luna partition.
func newLuna(t *testing.T) hsm.Config {
	vendors := hsmtest.Vendors()
	return vendors[slices.IndexFunc(vendors, func(v hsmtest.Vendor) bool { return v.Name == "luna" })].Token(t)
}

// newHostWith returns an empty host that is configured for a new HSM.
func (s *site) newHostWith(newHSM newHSMFunc) *host {
	s.t.Helper()
	m, c := s.newHost(), newHSM(s.t)
	m.env = c.Env
	s.must(os.MkdirAll(filepath.Join(m.dir, "backups"), 0o700))
	s.write(m, "token.pin", string(c.PIN.Reveal()))
	s.write(m, "config.yaml", fmt.Sprintf(`version: 1
data_dir: %[1]s/data
listen: %[2]s
cluster: {listen: %[3]q, name: %[4]s}
backup: {targets: [{name: local, directory: %[1]s/backups}]}
hsm: {module: %[5]q, parameters: %[6]q, token_label: %[7]s, pin_file: %[1]s/token.pin}
`, m.dir, m.api, m.port, m.name, c.Module, c.Parameters, c.TokenLabel))
	return m
}

func (s *site) createHSMKey(name, algorithm string) {
	s.t.Helper()
	s.placeholders["ALGORITHM"] = algorithm
	s.mustRun("cryptoserve key create " + name + " --context general --protection hsm --algorithm ALGORITHM")
}

// backUp creates a backup on the target node and selects it as BACKUP.
func (s *site) backUp() {
	s.t.Helper()
	s.mustRun("cryptoserve backup create --output json")
	s.placeholders["BACKUP"] = filepath.Join(s.target.dir, "backups", field(s.t, s.output, "backup")+".csbackup")
}

// typeShares makes the custodians enter the first two shares in dir whenever a command asks for them.
func (s *site) typeShares(dir string) {
	s.t.Helper()
	s.mustRun(fmt.Sprintf("cd %s && cat share-1.txt && echo && cat share-2.txt", dir))
	shares := s.output
	s.stdin = func() string { return shares }
}

// recoverOn runs recover on a host and returns its output.
func (s *site) recoverOn(m *host) (string, error) {
	s.t.Helper()
	defer func(before *host) { s.target = before }(s.target)
	s.target = m
	err := s.tryRun("cryptoserved recover --config " + m.config() + " BACKUP")
	return s.output, err
}

// expectRecovery runs recover on a host and checks that it succeeds and prints the given text.
func (s *site) expectRecovery(m *host, text string) {
	s.t.Helper()
	if out, err := s.recoverOn(m); err != nil || !strings.Contains(out, text) {
		s.t.Fatalf("recover on %s ended with %v and did not print %q:\n%s", m.name, err, text, out)
	}
}

// migratePilot moves a SoftHSM2 pilot with two master key generations to an HSM that cannot wrap keys. The new cluster
// then rotates its master key and CA, and gains a second node with its own HSM.
func migratePilot(s *site, newHSM newHSMFunc) *outcome {
	pilot, ceremony := s.hosts[0], filepath.Join(s.dir, "ceremony")
	s.placeholders["DIR"], s.placeholders["TOKEN"] = s.dir, s.appToken()
	s.createHSMKey("ec", "ECDSA-P256")
	s.createHSMKey("hmac", "HMAC-SHA256")
	s.mustRun("cryptoserve cluster rotate-master-key --force && cryptoserve cluster rotate-ca")
	s.createHSMKey("rsa", "RSA-PSS-2048")
	s.mustRun("cd DIR && echo message > message && cryptoserve mac --token-file TOKEN --key hmac message -o mac")
	s.mustRun(`cd DIR && echo upstream master key > master && echo upstream salt > salt &&
		printf 'id,context,tenant_id,version\nkey_general_0123abcd,general,t,1\n' > keys.csv &&
		cryptoserve import-legacy --master-file master --salt-file salt --keys keys.csv`)
	s.encryptSamples("under the second master key")
	s.stop(pilot)
	s.mustRun(fmt.Sprintf("cryptoserved custodians new --shares 2 --needed 2 %[1]s && "+
		"cryptoserved custodians set --config %[2]s %[1]s/ceremony.pem", ceremony, pilot.config()))
	s.launch(pilot, "serve", "--config", pilot.config())
	s.awaitReady(pilot)
	s.backUp()
	migrated := s.placeholders["BACKUP"]
	s.createHSMKey("late", "HMAC-SHA256")
	s.backUp()
	s.placeholders["NEWER"], s.placeholders["BACKUP"] = s.placeholders["BACKUP"], migrated
	s.stop(pilot)

	o := &outcome{began: time.Now(), symptom: "a planned outage"}
	first := s.newHostWith(newHSM)
	if out, err := s.recoverOn(first); err == nil {
		s.t.Fatalf("recover succeeded without shares:\n%s", out)
	}
	s.typeShares(ceremony)
	const allKeys = "test operation: 6\n" // three named keys, two CA keys and the imported master key
	s.expectRecovery(first, allKeys)
	shares := s.stdin
	s.stdin, s.target = nil, first // a repeated recover needs no shares
	s.mustRun("cryptoserved restore --config " + first.config() + " NEWER")
	if !strings.Contains(s.output, "key late version 1") || strings.Contains(s.output, "key hmac") {
		s.t.Errorf("restore must name only the key that recover has not seen:\n%s", s.output)
	}
	s.must(os.RemoveAll(filepath.Join(first.dir, "data")))
	s.followRunbook("migrate-hsm", first)
	s.mustRun("cryptoserve login --user owner --password-stdin < " + pilot.dir + "/owner.password") // with the pilot's ca.pem
	s.renewTokens()
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	s.useMigratedKeys()
	if s.mustRun("cryptoserve key show ec --output json"); !strings.Contains(s.output, `"imported": true`) {
		s.t.Errorf("a migrated key is not shown as imported:\n%s", s.output)
	}

	s.mustRun("cryptoserve cluster rotate-master-key")
	s.encryptSamples("under the third master key")
	s.mustRun(fmt.Sprintf("cryptoserve cluster ca > DIR/next.pem && cp DIR/next.pem %s/ca.pem && "+
		"cryptoserve cluster rotate-ca --use", pilot.dir))
	s.backUp()
	s.stdin = shares
	second := s.newHostWith(newHSM)
	s.expectRecovery(second, allKeys)
	s.mustRun("cryptoserve cluster invite")
	s.launch(second, "join", "--config", second.config(), "--method", "preloaded", s.placeholders["CODE"])
	s.approve(second)
	s.awaitLine(second, "joined")
	s.awaitExit(second)
	s.launch(second, "serve", "--config", second.config())
	s.awaitReady(second)
	s.awaitHealthy()
	s.target = second
	s.useMigratedKeys()
	return o
}

// useMigratedKeys checks on the target node that the keys of migratePilot are unchanged. Verification uses the public
// keys that the pilot recorded.
func (s *site) useMigratedKeys() {
	s.t.Helper()
	s.mustRun("cd DIR && cryptoserve mac-verify --token-file TOKEN --key hmac --mac mac message")
	for _, key := range []string{"ec", "rsa"} {
		s.mustRun(fmt.Sprintf("cd DIR && cryptoserve sign %[1]s message > signature && "+
			"cryptoserve verify %[1]s --signature signature message", "--token-file TOKEN --key "+key))
	}
}

func TestRecoveryAfterLosingALuna(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	recoverLostHSM(t, newLuna)
}

// recoverLostHSM sets up a node with custodians on an HSM that cannot wrap keys, loses the HSM and recovers into a new
// one. All context data must decrypt, and the resident key must be reported as lost.
func recoverLostHSM(t *testing.T, newHSM newHSMFunc) {
	s := &site{t: t, dir: t.TempDir(), placeholders: map[string]string{}}
	lost := s.newHostWith(newHSM)
	s.placeholders["DIR"], s.placeholders["TOKEN"] = lost.dir, s.appToken()
	s.write(lost, "answers.yaml", "version: 1\nowners: [alice]\ncustodians: 2 of 2\n")
	s.launch(lost, "serve", "--config", lost.config())
	s.awaitLine(lost, "unprovisioned")
	s.mustRun("cd DIR && cryptoserve init --file answers.yaml --setup data/setup.json --out-dir setup && cp setup/ca.pem .")
	s.awaitReady(lost)
	s.target = lost
	const login = "cryptoserve login --user alice --password-stdin < DIR/setup/password-alice.txt"
	s.mustRun(login)
	s.mustRun("cryptoserve app create demo --grant user-pii --grant payment-data --grant general --output json")
	s.write(lost, "app.token", field(t, s.output, "access_token"))
	s.encryptSamples("before")
	s.createHSMKey("releases", "ECDSA-P256")
	s.mustRun("echo message | cryptoserve sign --token-file TOKEN --key releases > DIR/signature")
	s.backUp()
	s.kill(lost)

	// SoftHSM2 has a full profile by default, which this backup cannot use. The error names the setting that works.
	full := s.newHost()
	s.must(os.Mkdir(full.dir, 0o700))
	s.write(full, "config.yaml", fmt.Sprintf("version: 1\ndata_dir: %[1]s/data\nhsm:\n  softhsm_dir: %[1]s/token\n", full.dir))
	if out, err := s.recoverOn(full); err == nil || !strings.Contains(out, "hsm.profile") {
		t.Errorf("recover into a full profile ended with %v:\n%s", err, out)
	}
	s.typeShares(filepath.Join(lost.dir, "setup"))
	s.mustRun("echo '  profile: minimal' >> " + full.config())
	const lostKey = "key releases version 1"
	s.expectRecovery(full, lostKey)

	fresh := s.newHostWith(newHSM)
	s.expectRecovery(fresh, lostKey)
	s.stdin, s.target = nil, fresh
	if s.mustRun("cryptoserved restore --config " + fresh.config() + " BACKUP"); !strings.Contains(s.output, "releases") {
		t.Errorf("restore does not name the lost key:\n%s", s.output)
	}
	s.launch(fresh, "serve", "--config", fresh.config())
	s.awaitReady(fresh)
	s.mustRun(login)
	s.renewTokens()
	s.decryptSamples()
	if err := s.tryRun("echo message | cryptoserve sign --token-file TOKEN --key releases"); err == nil || !strings.Contains(s.output, "cs-key-") {
		t.Errorf("signing with the lost key ended with %v:\n%s", err, s.output)
	}
}
