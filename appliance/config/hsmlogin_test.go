package config

import (
	"errors"
	"testing"

	"cryptoserve/hsm"
)

func TestHSMLoginSettings(t *testing.T) {
	decode := func(settings string) *HSMConfig {
		t.Helper()
		c, err := Parse(writeConfig(t, "hsm: {module: /lib/hsm.so, "+settings+"}"))
		if err != nil {
			t.Fatal(err)
		}
		return &c.HSM
	}
	for settings, matches := range map[string]func(hsm.Config) bool{
		"login: true":                func(c hsm.Config) bool { return c.TokenLabel == defaultTokenLabel && !c.NoLogin },
		"login: false":               func(c hsm.Config) bool { return c.NoLogin },
		"token_serial: '0012'":       func(c hsm.Config) bool { return c.TokenSerial == "0012" && c.TokenLabel == "" },
		"token_serial: 0012345670":   func(c hsm.Config) bool { return c.TokenSerial == "0012345670" },
		"slot: 0":                    func(c hsm.Config) bool { return *c.Slot == 0 && c.TokenLabel == "" },
		"slot: 0x10, token_label: x": func(c hsm.Config) bool { return *c.Slot == 16 && c.TokenLabel == "x" },
		"user_type: crypto-user":     func(c hsm.Config) bool { return c.UserType == 0x80000001 },
		"user_type: 0x80000003":      func(c hsm.Config) bool { return c.UserType == 0x80000003 },
	} {
		c := decode(settings)
		client, _, err := c.ClientConfig()
		if err := errors.Join(append(c.problems(), err)...); err != nil || !matches(client) {
			t.Errorf("%s: got %+v, %v, want a client configuration with these settings", settings, client, err)
		}
	}
	for settings, key := range map[string]string{
		"token_label: ''":                 "hsm.token_label",
		"token_serial: abcdefghijklmnopq": "hsm.token_serial",
		"user_type: 0":                    "hsm.user_type", // the security officer
		"user_type: admin":                "hsm.user_type",
		"login: false, pin_file: /pin":    "hsm.login",
		"slot: 1, softhsm_dir: /token":    "hsm.softhsm_dir",
	} {
		if list := decode(settings).problems(); len(list) != 1 || !hasProblem(new(Config).locate(list...), key) {
			t.Errorf("%s: got %v, want a problem with %s", settings, list, key)
		}
	}
	c := decode("login: false")
	if pin, err := c.ReadPIN(); err != nil || pin.Len() != 0 || c.PromptsForPIN() {
		t.Errorf("a PIN is required although login is disabled: %v", err)
	}
}
