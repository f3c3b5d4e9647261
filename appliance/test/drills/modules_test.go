//go:build realtoken

package drills

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
	hsmprofile "cryptoserve/hsm/profile"
)

// preloadedProfile is the profile of the first node: it takes the master key that is there, as the others do.
const preloadedProfile = `name: preloaded
keys: derive-only
made: [cs-master-1]
`

// TestThreeModules makes a cluster of three nodes, each with the token of another module, which hsm/hsmtest/testdata/tokens/run.sh sets up. The
// tokens are derive-only, so they got the same master key before, as from a vendor's tool. Each node dies once while the others serve.
func TestThreeModules(t *testing.T) {
	s := &site{t: t, dir: t.TempDir(), placeholders: map[string]string{}}
	for i, kind := range []string{"softhsm", "nss", "p11kit"} {
		m := s.newHost()
		if err := os.Mkdir(m.dir, 0o700); err != nil {
			t.Fatal(err)
		}
		c := hsm.Config{
			Module: os.Getenv("MODULE_" + kind), Parameters: os.Getenv("PARAMETERS_" + kind), TokenLabel: hsmtest.Label,
			PIN: sensitive.New([]byte(os.Getenv("PKCS11_PIN"))),
		}
		profile := ""
		if i == 0 {
			var err error
			if c.Profile, err = hsmprofile.Parse([]byte(preloadedProfile)); err != nil {
				t.Fatal(err)
			}
			s.write(m, "profile.yaml", preloadedProfile)
			profile = filepath.Join(m.dir, "profile.yaml")
		}
		hsmtest.Preload(t, c, bytes.Repeat([]byte{7}, 32))
		s.write(m, "token.pin", string(c.PIN.Reveal()))
		s.write(m, "config.yaml", fmt.Sprintf("version: 1\ndata_dir: %q\nlisten: %q\ncluster:\n  listen: %q\n  name: %q\nhsm:\n  module: %q\n  parameters: %q\n"+
			"  profile: %q\n  token_label: %q\n  pin_file: %q\n", filepath.Join(m.dir, "data"), m.api, m.port, m.name, c.Module, c.Parameters, profile,
			c.TokenLabel, filepath.Join(m.dir, "token.pin")))
		if i == 0 {
			s.launch(m, "dev", "--dir", filepath.Join(m.dir, "data"), "--config", m.config())
			s.awaitReady(m)
			s.mustRun(fmt.Sprintf("cp %[1]s/data/*.token %[1]s/data/ca.pem %[1]s", m.dir))
			s.target, s.session = m, filepath.Join(m.dir, "owner.token")
			continue
		}
		s.mustRun("cryptoserve cluster invite")
		s.launch(m, "join", "--config", m.config(), "--method", "preloaded", s.placeholders["CODE"])
		s.approve(m)
		s.awaitLine(m, "joined")
		s.awaitExit(m)
		s.launch(m, "serve", "--config", m.config())
		s.awaitReady(m)
	}
	s.awaitHealthy()
	s.encryptSamples("with three modules")
	for i, m := range s.hosts {
		s.target = s.hosts[(i+1)%len(s.hosts)]
		s.kill(m)
		s.until(func() bool { return s.tryRun("cryptoserve context rotate general") == nil })
		s.encryptSamples("without " + m.name)
		s.decryptSamples()
		s.launch(m, "serve", "--config", m.config())
		s.awaitReady(m)
		s.awaitHealthy()
	}
	s.decryptSamples()
}
