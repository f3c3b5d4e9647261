package config

import (
	"fmt"

	"cryptoserve/appliance/internal/host"
)

// TemporarySettings returns the keys of the settings whose paths systemd deletes when the service stops.
func (c *Config) TemporarySettings() (keys []string) {
	for _, p := range Problems(c.locate(c.temporaryPaths()...)) {
		keys = append(keys, p.Key)
	}
	return keys
}

// temporaryPaths reports the paths that are writable in the service's sandbox, but do not survive a restart.
func (c *Config) temporaryPaths() (problems []error) {
	check := func(key, path string) {
		if path != "" && host.InPrivateTmp(path) {
			problems = append(problems, settingErrorf(key, "%s is in a temporary directory that systemd deletes when the "+
				"service stops; choose another path", path))
		}
	}

	check("data_dir", c.DataDir)
	check("hsm.softhsm_dir", c.HSM.SoftHSMDir)
	check("hsm.pin_file", c.HSM.PINFile)
	check("hsm.so_pin_file", c.HSM.SOPINFile)
	check("audit.dir", c.Audit.Dir)

	for i := range c.Audit.Sinks {
		check(fmt.Sprintf("audit.sinks[%d].path", i), c.Audit.Sinks[i].Path)
	}
	for i := range c.Backup.Targets {
		check(fmt.Sprintf("backup.targets[%d].directory", i), c.Backup.Targets[i].Directory)
	}
	return problems
}
