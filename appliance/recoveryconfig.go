package appliance

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
)

// applySetupDefaults gives a node that is created without 'cryptoserve init' the same defaults, such as the location
// of the SoftHSM PIN, for the settings whose names start with prefix. It records them in n.settings, which the node's
// identity keeps for later starts.
func (n *node) applySetupDefaults(prefix string) (err error) {
	defaults := n.config.missing()
	maps.DeleteFunc(defaults, func(name string, _ any) bool { return !strings.HasPrefix(name, prefix) })
	if n.config.HSM.pinFile() != "" { // a systemd credential
		delete(defaults, "hsm.pin_file")
	}
	if n.config.HSM.soPINFile() != "" {
		delete(defaults, "hsm.so_pin_file")
	}
	if file, ok := defaults["hsm.so_pin_file"].(string); ok {
		existingHSM, _ := holds(n.config.HSM.SoftHSMDir) // opening the HSM reports an error
		if there, _ := exists(file); existingHSM && !there {
			delete(defaults, "hsm.so_pin_file") // a copy of an HSM may come without its SO PIN
		}
	}
	if len(defaults) == 0 {
		return nil
	}
	settings := map[string]any{}
	for name, value := range defaults {
		set(settings, strings.Split(name, "."), value)
	}
	if n.settings, err = json.Marshal(settings); err != nil {
		return err
	}
	n.config, err = n.config.decode("the default settings", n.settings)
	return err
}

// prepareRecovery validates the configuration for Recover and Restore and applies the defaults. It writes nothing.
func (n *node) prepareRecovery() error {
	if err := n.config.Validate(); err != nil {
		return err
	}
	if owner := ownerOf(n.config.DataDir); owner != 0 && os.Geteuid() == 0 {
		return fmt.Errorf("the service account could not read files that root creates in %s: "+
			"run this command as that account, 'runuser -u \"$(id -nu %d)\" -- COMMAND'", n.config.DataDir, owner)
	}
	if err := forbidCoreDumps(); err != nil {
		return err
	}
	return n.applySetupDefaults("")
}
