package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/hsm/p11uri"
)

// StoreConfig is an HSM partition whose existing key pairs can be adopted. See docs/operate/hsm-keys.md.
type StoreConfig struct {
	// Name identifies the store in commands and key records, so it must be the same on every node. Required.
	Name string `yaml:"name"`
	// Module is the absolute path of the PKCS#11 library. Required.
	Module string `yaml:"module"`
	// Token is the label of the PKCS#11 token, or an RFC 7512 URI with the attributes `token`, `serial` or `slot-id`.
	// Exactly one token must match. Required.
	Token string `yaml:"token"`
	// PINFile is a secret file with the PIN, which the node reads before every login. Required unless `login` is `false`.
	PINFile string `yaml:"pin_file,omitempty"`
	// Login is `false` for a PKCS#11 token that is used without a login or PIN. Default: `true`.
	Login *bool `yaml:"login,omitempty"`
	// UserType is the PKCS#11 user to log in as: `user`, `crypto-user` (the read-only Luna role) or a vendor-defined
	// number. Default: `user`.
	UserType string `yaml:"user_type,omitempty"`
	// Tenants lists the tenants that may adopt and use the store's keys. Required.
	Tenants []string `yaml:"tenants"`
	// Sessions is the maximum number of concurrent calls, at most 1024. Default: `8`.
	Sessions int `yaml:"sessions,omitempty"`
	// CallTimeout is how long a call may take before the store's helper process is restarted. Default: `30s`.
	CallTimeout time.Duration `yaml:"call_timeout,omitempty"`
	// Env lists environment variables for the PKCS#11 library, each as `NAME=VALUE`.
	Env []string `yaml:"env,omitempty"`
}

func (c *StoreConfig) logsIn() bool { return c.Login == nil || *c.Login }

var envEntry = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*=[^\x00]*$`)

// storeProblems validates hsm.stores without accessing any files.
func storeProblems(stores []StoreConfig) (problems []error) {
	seen := map[string]bool{}
	for i, c := range stores {
		bad := func(key, format string, args ...any) {
			problems = append(problems, settingErrorf(fmt.Sprintf("hsm.stores[%d].%s", i, key), format, args...))
		}
		if !entity.ValidPlainName(c.Name) {
			bad("name", "%q must have 1 to 64 lowercase letters, digits or hyphens, and start with a letter", c.Name)
		} else if seen[c.Name] {
			bad("name", "duplicate name %q", c.Name)
		}
		seen[c.Name] = true
		if !filepath.IsAbs(c.Module) {
			bad("module", "%q is not an absolute path", c.Module)
		}
		if token, err := p11uri.ParseToken(c.Token); err != nil {
			bad("token", "%w", err)
		} else if len(token.Label) > 32 || len(token.Serial) > maxSerialBytes {
			bad("token", "the label must have at most 32 characters, and the serial number at most 16")
		}
		if _, err := parseUserType(c.UserType); err != nil {
			bad("user_type", "%w", err)
		}
		switch {
		case !c.logsIn() && (c.PINFile != "" || c.UserType != ""):
			bad("login", "must not be false if pin_file or user_type is set")
		case c.logsIn() && !filepath.IsAbs(c.PINFile):
			bad("pin_file", "%q is not an absolute path; if the token needs no PIN, set login to false", c.PINFile)
		}
		if len(c.Tenants) == 0 {
			bad("tenants", "must list the tenants that may use the store")
		}
		for _, tenant := range c.Tenants {
			if !entity.ValidPlainName(tenant) {
				bad("tenants", "%q is not a tenant name", tenant)
			}
		}
		if c.Sessions < 0 || c.Sessions > 1024 {
			bad("sessions", "must be 0 to 1024")
		}
		if c.CallTimeout < 0 {
			bad("call_timeout", "must not be negative")
		}
		for j, entry := range c.Env {
			if !envEntry.MatchString(entry) {
				bad(fmt.Sprintf("env[%d]", j), "must have the form NAME=VALUE") // the value may be a secret
			}
		}
	}
	return problems
}

// storeFileProblems reports the modules and PIN files of hsm.stores that are missing or unusable.
func storeFileProblems(stores []StoreConfig) (problems []error) {
	for i, c := range stores {
		setting := fmt.Sprintf("hsm.stores[%d].", i)
		info, err := os.Stat(c.Module)
		if err == nil && !info.Mode().IsRegular() {
			err = fmt.Errorf("%s is not a file", c.Module)
		}
		problems = append(problems, inSetting(setting+"module", err))
		if c.PINFile != "" {
			pin, err := host.ReadPIN(c.PINFile)
			pin.Destroy()
			problems = append(problems, inSetting(setting+"pin_file", err))
		}
	}
	return problems
}

// StoreClientConfig returns the hsm.StoreConfig for an entry of hsm.stores. It reads no files.
func (c *HSMConfig) StoreClientConfig(store StoreConfig) (hsm.StoreConfig, error) {
	token, tokenErr := p11uri.ParseToken(store.Token)
	userType, userErr := parseUserType(store.UserType)
	if err := errors.Join(tokenErr, userErr, c.checkNotRoot()); err != nil {
		return hsm.StoreConfig{}, fmt.Errorf("store %q: %w", store.Name, err)
	}
	client := hsm.StoreConfig{Name: store.Name, HSM: hsm.Config{
		Module: store.Module, Env: store.Env, Sessions: store.Sessions, Limit: store.CallTimeout,
		TokenLabel: token.Label, TokenSerial: token.Serial, Slot: token.Slot,
		TokenManufacturer: token.Manufacturer, TokenModel: token.Model,
		UserType: userType, NoLogin: !store.logsIn(),
	}}
	if store.PINFile != "" {
		client.ReadPIN = func() (sensitive.Bytes, error) { return readSecret("", store.PINFile, "PIN") }
	}
	return client, nil
}
