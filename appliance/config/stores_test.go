package config

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestStoreSettings(t *testing.T) {
	pin := filepath.Join(t.TempDir(), "pin")
	if err := os.WriteFile(pin, []byte("1234\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Parse(writeConfig(t, `hsm: {stores: [{name: pki, module: `+pin+`, pin_file: `+pin+`,
  token: "pkcs11:serial=0012", tenants: [acme], user_type: crypto-user, sessions: 3, call_timeout: 1m, env: [A=b]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	good := c.HSM.Stores[0]
	if err := errors.Join(append(storeProblems(c.HSM.Stores), storeFileProblems(c.HSM.Stores)...)...); err != nil {
		t.Fatal(err)
	}
	client, err := c.HSM.StoreClientConfig(good)
	if h := client.HSM; err != nil || h.TokenSerial != "0012" || h.UserType != cryptoUser || h.Sessions != 3 ||
		h.Limit != time.Minute || len(h.Env) != 1 || h.NoLogin || client.ReadPIN == nil {
		t.Errorf("StoreClientConfig: got %+v, %v, want the store's settings and a PIN login", client, err)
	}

	for key, change := range map[string]func(*StoreConfig){
		"name":         func(s *StoreConfig) { s.Name = good.Name },
		"module":       func(s *StoreConfig) { s.Module = "lib.so" },
		"token":        func(s *StoreConfig) { s.Token = "pkcs11:token=a?pin-value=1" },
		"pin_file":     func(s *StoreConfig) { s.PINFile = "" },
		"login":        func(s *StoreConfig) { s.Login = new(false) },
		"user_type":    func(s *StoreConfig) { s.UserType = "0" },
		"tenants":      func(s *StoreConfig) { s.Tenants = nil },
		"sessions":     func(s *StoreConfig) { s.Sessions = -1 },
		"call_timeout": func(s *StoreConfig) { s.CallTimeout = -1 },
		"env[0]":       func(s *StoreConfig) { s.Env = []string{"A"} },
	} {
		second := good
		second.Name = "second"
		change(&second)
		c.HSM.Stores = []StoreConfig{good, second}
		if err := c.Validate(); !hasProblem(err, "hsm.stores[1]."+key) {
			t.Errorf("Validate: got %v, want a problem with hsm.stores[1].%s", err, key)
		}
	}

	if err := os.Chmod(pin, 0o644); err != nil { // #nosec G302 -- the mode under test
		t.Fatal(err)
	}
	if err := c.locate(c.CheckFiles()); !hasProblem(err, "hsm.stores[0].pin_file") {
		t.Errorf("a PIN file that others can read: got %v, want a problem with hsm.stores[0].pin_file", err)
	}
	c.HSM.owner = 1000
	if _, err := c.HSM.StoreClientConfig(good); (err != nil) != (os.Geteuid() == 0) {
		t.Errorf("a module that another user configured, as UID %d: got %v", os.Geteuid(), err)
	}
}
