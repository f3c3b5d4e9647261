package config

import (
	"maps"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

// startSections lists the sections that a node takes from its copy of the cluster settings as it starts. They have no
// secrets and open no port. The node applies the others once it has opened its HSM.
var startSections = []string{
	"fips", "limits", "previous_service_names", "proxies", "proxy_protocol", "service_name", "tls", "vault",
}

// withCopy returns c with the selected keys of the node's copy of the cluster settings, which has no secrets. It ignores
// a damaged copy, which the node replaces when it has read the replicated state.
func (c *Config) withCopy(selected func(key string) bool) (*Config, error) {
	record, _ := c.Dir().ReadClusterSettings()
	if record == nil {
		return c, nil
	}
	values, err := clustersettings.Decode([]byte(record.Values))
	if err != nil {
		return c, nil //nolint:nilerr // damaged
	}
	maps.DeleteFunc(values, func(key string, _ any) bool { return !selected(key) })
	return c.Own().merge(values)
}

// forStart returns the configuration that a node starts with.
func (c *Config) forStart() *Config {
	next, err := c.withCopy(func(key string) bool { return slices.Contains(startSections, clustersettings.Section(key)) })
	if err != nil || next.layer == nil {
		return c
	}
	next, _ = c.WithUsable(next.layer.values, func(*Config) error { return nil }) // the running node reports them
	return next
}

// SettingsWithCluster is like Settings for a node that has applied its copy of the cluster settings.
func (c *Config) SettingsWithCluster() []Setting {
	if all, err := c.withCopy(func(string) bool { return true }); err == nil {
		return all.Settings()
	}
	return c.Settings()
}

// FileRequiresRestart is like RestartRequired for a new configuration file. It ignores the changes that the cluster
// settings have caused since the node started with c.
func (c *Config) FileRequiresRestart(next *Config) []string {
	names := c.RestartRequired(next)
	if asStarted, err := next.Own().merge(c.ClusterValues()); err == nil {
		changed := c.RestartRequired(asStarted)
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(changed, name) })
	}
	return names
}

// Pending returns the replicated keys for which next differs from c in a way that requires a restart.
func (c *Config) Pending(next *Config) (keys []string) {
	running, wanted := c.Reloaded(next).withDefaults(), next.withDefaults()
	for _, k := range clustersettings.Keys {
		if !sameValue(running.field(k.Name), wanted.field(k.Name)) {
			keys = append(keys, k.Name)
		}
	}
	return keys
}

// BelowFIPS reports whether a node that started with c allows algorithms that the cluster settings forbid, and its
// current file does not override that. The record may be nil.
func (c *Config) BelowFIPS(file *Config, record *entity.ClusterSettings) bool {
	if record == nil {
		return false
	}
	values, err := clustersettings.Decode(record.Values)
	if err != nil {
		return true
	}
	maps.DeleteFunc(values, func(key string, _ any) bool { return clustersettings.Section(key) != "fips" })
	required, err := file.Own().merge(values)
	if err != nil {
		return true
	}
	running, _ := c.FIPS.EffectiveMode() // the node has started with it
	mode, err := required.FIPS.EffectiveMode()
	return err != nil || mode == algs.Enabled && (running != algs.Enabled || required.FIPS.ValidatedOnly && !c.FIPS.ValidatedOnly)
}
