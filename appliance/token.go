package appliance

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cryptoserve/engine/secret"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/userfile"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// token returns what package hsm needs of the configuration to open the token, but for the PIN. For a directory of SoftHSM2 tokens it
// points the library to it and returns it.
func (c *HSMConfig) token() (hsm.Config, *softhsm.Store, error) {
	if c.owner != 0 && os.Geteuid() == 0 {
		return hsm.Config{}, nil, fmt.Errorf("root does not load a PKCS#11 module that another user chose, nor leave files that this user cannot read: run this as "+
			"the user of the node, 'runuser -u \"$(id -nu %d)\" -- COMMAND'", c.owner)
	}
	library, store, err := c.module()
	if err != nil {
		return hsm.Config{}, nil, err
	}
	profile, err := c.profile()
	if err != nil {
		return hsm.Config{}, nil, fmt.Errorf("hsm.profile: %w", err)
	}
	var env []string // without a store, an operator's own SOFTHSM2_CONF applies
	if store != nil {
		env = store.Env()
	}
	return hsm.Config{
		Module: library, Env: env, TokenLabel: c.TokenLabel, Profile: profile, Parameters: c.Parameters,
		Sessions: c.Sessions, Wait: c.Wait, ProbeInterval: c.ProbeInterval,
	}, store, nil
}

// module returns the PKCS#11 library and, for a directory of SoftHSM2 tokens, its store.
func (c *HSMConfig) module() (library string, store *softhsm.Store, err error) {
	if c.SoftHSMDir != "" {
		if err := atomicfile.CheckWritable(c.SoftHSMDir); err != nil { // SoftHSM2 would only report a general error
			return "", nil, fmt.Errorf("hsm.softhsm_dir: %w", err)
		}
		store, err = softhsm.Open(c.SoftHSMDir)
		if err != nil {
			return "", nil, fmt.Errorf("the SoftHSM2 token directory %s cannot be used: %w; without its token this node cannot start", c.SoftHSMDir, err)
		}
	}
	if c.Module != "" {
		return c.Module, store, nil
	}
	library, err = softhsm.Library()
	return library, store, err
}

// profile returns the profile that is built in under the configured name, or that of the file; nil leaves the choice to package hsm.
func (c *HSMConfig) profile() (*hsm.Profile, error) {
	switch {
	case c.Profile == "":
		return nil, nil
	case !filepath.IsAbs(c.Profile):
		return hsm.ProfileNamed(c.Profile)
	}
	text, err := readText(c.Profile, userfile.Config)
	if err != nil {
		return nil, err
	}
	return hsm.ParseProfile(text)
}

// ownToken reports whether the token is one that somebody has made ready: it is not in a directory of this program.
func (c *HSMConfig) ownToken() bool { return c.SoftHSMDir == "" }

// problems reports wrong values of the section hsm that no file is needed to see.
func (c *HSMConfig) problems() []error {
	var problems []error
	if c.TokenLabel == "" || len(c.TokenLabel) > 32 {
		problems = append(problems, errors.New("hsm.token_label: must have 1 to 32 characters"))
	}
	if c.Profile != "" && !filepath.IsAbs(c.Profile) {
		if _, err := hsm.ProfileNamed(c.Profile); err != nil {
			problems = append(problems, fmt.Errorf("hsm.profile: %w; a file has an absolute path", err))
		}
	}
	if c.Sessions < 0 || c.Sessions > 1024 {
		problems = append(problems, errors.New("hsm.sessions: must be 0 to 1024"))
	}
	return problems
}

// The names of the PINs as credentials of systemd.
const (
	pinCredential   = "token.pin"
	soPINCredential = "token.so-pin"
)

// pinFile returns the file with the PIN: the one of the configuration, or the credential that systemd hands over. Empty is none.
func (c *HSMConfig) pinFile() string { return cmp.Or(c.PINFile, credential(pinCredential)) }

// soPINFile returns the file with the PIN of the security officer in the same way.
func (c *HSMConfig) soPINFile() string { return cmp.Or(c.SOPINFile, credential(soPINCredential)) }

// credential returns the path of a credential of the service, empty if there is none.
func credential(name string) string {
	dir := os.Getenv("CREDENTIALS_DIRECTORY")
	if dir == "" {
		return ""
	}
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// readPIN reads the user PIN.
func (c *HSMConfig) readPIN() (secret.Bytes, error) {
	file := c.pinFile()
	if file == "" {
		return secret.Bytes{}, errors.New("there is no PIN for the token: name its file in hsm.pin_file, or pass it as the systemd credential " + pinCredential)
	}
	return readPIN(file)
}
