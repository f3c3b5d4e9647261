package config

import (
	"errors"
	"fmt"
	"os"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// ErrModulesUnchecked is the result of CheckModules if it must not load the modules.
var ErrModulesUnchecked = errors.New("the PKCS#11 modules were not loaded, because root would run code that another " +
	"user has chosen; to check them, run this command as the service account")

// CheckModules loads the PKCS#11 modules of the HSM and the key stores, as the node would, but does not initialize them.
// Except for ErrModulesUnchecked, each error is a *Problem.
func (c *Config) CheckModules() error {
	chosenByOthers := c.HSM.owner != 0 || host.OwnerOf(c.file) != 0
	if chosenByOthers && os.Geteuid() == 0 {
		return ErrModulesUnchecked
	}

	problems := []error{inSetting("hsm.module", c.HSM.checkModule())}
	for i, store := range c.HSM.Stores {
		err := hsm.CheckModule(hsm.Config{Module: store.Module, Env: store.Env, Limit: store.CallTimeout})
		problems = append(problems, inSetting(fmt.Sprintf("hsm.stores[%d].module", i), err))
	}
	return c.locate(problems...)
}

func (c *HSMConfig) checkModule() (err error) {
	module := c.Module
	if module == "" {
		if module, err = softhsm.Library(); err != nil {
			return err
		}
	}
	return hsm.CheckModule(hsm.Config{Module: module, Limit: c.CallTimeout})
}
