//go:build realtoken

package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
)

// hsmSite is a site on an external HSM. Its procedures return an error if the HSM does not support them.
type hsmSite struct {
	*site
	device hsm.Config
}

// newHSMSite starts an unprovisioned node.
func newHSMSite(t *testing.T, device hsm.Config, officerPIN string) *hsmSite {
	s := &hsmSite{&site{t: t, dir: t.TempDir(), placeholders: map[string]string{}}, device}
	first := s.hostWith(device)
	if officerPIN != "" {
		s.write(first, "token.so-pin", officerPIN)
		s.setHSMOption(first, "so_pin_file", filepath.Join(first.dir, "token.so-pin"))
	}
	s.placeholders["DIR"] = first.dir
	s.placeholders["CLIENT"] = "--token-file " + s.appToken()
	s.write(first, "message", "thirty-two bytes, also for a key")
	s.launch(first, "serve", "--config", first.config())
	s.awaitLine(first, "unprovisioned")
	return s
}

func (s *hsmSite) hostWith(device hsm.Config) *host {
	m := s.newHostWith(func(*testing.T) hsm.Config { return device })
	if device.Profile != nil {
		s.write(m, "profile.yaml", device.Profile.String())
		s.setHSMOption(m, "profile", filepath.Join(m.dir, "profile.yaml"))
	}
	return m
}

func (s *hsmSite) setHSMOption(m *host, name, value string) {
	config, err := os.ReadFile(m.config())
	s.must(err)
	s.write(m, "config.yaml", strings.Replace(string(config), "hsm: {", "hsm: {"+name+": "+value+", ", 1))
}

// attempt runs commands in the first host's directory until one fails.
func (s *hsmSite) attempt(commands ...string) error {
	for _, c := range commands {
		if err := s.tryRun("cd DIR && " + c); err != nil {
			return fmt.Errorf("%w: %s", err, strings.TrimSpace(s.output))
		}
	}
	return nil
}

func (s *hsmSite) setUp(custodians string) error {
	first := s.hosts[0]
	s.write(first, "answers.yaml", "version: 1\nowners: [alice]\ncustodians: "+custodians+"\n")
	err := s.attempt("cryptoserve init --file answers.yaml --setup data/setup.json --out-dir setup", "cp setup/ca.pem .")
	if err != nil {
		return err
	}
	s.awaitReady(first)
	s.target = first
	s.logIn()
	s.mustRun("cryptoserve app create demo --grant user-pii --grant payment-data --grant general --output json")
	s.write(first, "app.token", field(s.t, s.output, "access_token"))
	return nil
}

func (s *hsmSite) logIn() {
	s.mustRun("cryptoserve login --user alice --password-stdin < DIR/setup/password-alice.txt")
}

func (s *hsmSite) serve(m *host) error {
	s.launch(m, "serve", "--config", m.config())
	_, err := s.readLine(m, "ready ")
	return err
}

// withKey is like attempt, with placeholders for an algorithm and the key that is named after it.
func (s *hsmSite) withKey(name algs.Name, commands ...string) error {
	s.placeholders["ALGORITHM"] = string(name)
	s.placeholders["KEY"] = strings.ToLower(string(name))
	return s.attempt(commands...)
}

func (s *hsmSite) createKey(name algs.Name) error {
	return s.withKey(name, "cryptoserve key create KEY --context general --protection hsm --algorithm ALGORITHM")
}

// keyCommands lists the commands that use a key for each purpose.
var keyCommands = map[keys.Purpose][]string{
	keys.PurposeSign: {
		"cryptoserve sign CLIENT --key KEY message > out",
		"cryptoserve verify CLIENT --key KEY --signature out message",
	},
	keys.PurposeMAC: {
		"cryptoserve mac CLIENT --key KEY message -o out",
		"cryptoserve mac-verify CLIENT --key KEY --mac out message",
	},
	keys.PurposeEncrypt: {
		"cryptoserve key encrypt CLIENT KEY message -o out",
		"cryptoserve key decrypt CLIENT KEY out | cmp - message",
	},
	keys.PurposeAgree: {
		"cryptoserve key public CLIENT KEY -o out",
		"cryptoserve agree CLIENT KEY out",
	},
	keys.PurposeKEM: {
		"cryptoserve kem encapsulate CLIENT KEY --secret-out secret --ciphertext-out out --force",
		"cryptoserve kem decapsulate CLIENT KEY out --raw | cmp - secret",
	},
}

func (s *hsmSite) useKey(name algs.Name) error {
	row, _ := algs.Lookup(name)
	commands, ok := keyCommands[keys.PurposeOf(row)]
	if !ok {
		s.t.Fatalf("keyCommands has no entry for %s", name)
	}
	return s.withKey(name, commands...)
}

func (s *hsmSite) storesKeyAs(name algs.Name, storage string) error {
	return s.withKey(name, `cryptoserve key show KEY --output json | grep '"storage": "`+storage+`"'`)
}

func (s *hsmSite) importKey() error {
	return s.withKey(algs.HMACSHA256,
		"cryptoserve key import imported message --context general --protection hsm --algorithm ALGORITHM",
		"cryptoserve mac CLIENT --key imported message")
}

func (s *hsmSite) rotateMasterKey() error {
	return s.attempt("cryptoserve cluster rotate-master-key --force --yes", "cryptoserve context rotate general")
}

func (s *hsmSite) join(device hsm.Config, method string) (err error) {
	m := s.hostWith(device)
	s.mustRun("cryptoserve cluster invite")
	s.launch(m, "join", "--config", m.config(), "--method", method, s.placeholders["CODE"])
	defer func() {
		if err != nil {
			s.kill(m)
		}
	}()
	if s.placeholders["JOIN"], err = s.readLine(m, "join "); err != nil {
		return err
	}
	s.placeholders["FINGERPRINT"] = s.awaitLine(m, "fingerprint ")
	if err := s.attempt("cryptoserve cluster approve JOIN FINGERPRINT"); err != nil {
		return err
	}
	if _, err := s.readLine(m, "joined"); err != nil {
		return err
	}
	s.awaitExit(m)
	if err := s.serve(m); err != nil {
		return err
	}
	s.awaitHealthy()
	return nil
}

func (s *hsmSite) loseHosts() {
	for _, m := range s.hosts {
		s.kill(m)
	}
}

// restoreOn restores the latest backup on a new host, and decrypts all samples there.
func (s *hsmSite) restoreOn(m *host) error {
	s.target = m
	s.placeholders["FILE"] = m.config()
	if err := s.attempt("cryptoserved restore --config FILE BACKUP"); err != nil {
		return err
	}
	if err := s.serve(m); err != nil {
		return err
	}
	s.logIn()
	s.renewTokens()
	s.decryptSamples()
	return nil
}

// recoverInto empties an HSM, recovers the custodians' keys into it and restores the site.
func (s *hsmSite) recoverInto(device hsm.Config) error {
	hsmtest.Empty(s.t, device)
	m := s.hostWith(device)
	s.typeShares(filepath.Join(s.hosts[0].dir, "setup"))
	out, err := s.recoverOn(m)
	s.stdin = nil
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return s.restoreOn(m)
}
