package config

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/yamlfile"
)

// Keys that need their own rules for precedence.
const (
	keySinks        = "audit.sinks"
	keyTargets      = "backup.targets"
	keyMetricsToken = "metrics.token"
	keyFIPSMode     = "fips.mode"
)

// clusterLayer records how the cluster settings have changed a Config.
type clusterLayer struct {
	own      *Config // as it was before
	values   clustersettings.Values
	keys     []string // the keys and list entries that have their value from the cluster
	shadowed []string // the lists in which an entry of the node hides one of the cluster
}

// field returns the field of a replicated key.
func (c *Config) field(key string) reflect.Value {
	v := reflect.ValueOf(c).Elem()
	for name := range strings.SplitSeq(key, ".") {
		fields := reflect.VisibleFields(v.Type())
		v = v.Field(slices.IndexFunc(fields, func(f reflect.StructField) bool { return yamlfile.FieldName(f) == name }))
	}
	return v
}

// Own returns a copy of c without the cluster settings.
func (c *Config) Own() *Config {
	own := *c
	if own.layer = nil; c.layer != nil {
		for _, k := range clustersettings.Keys {
			own.field(k.Name).Set(c.layer.own.field(k.Name))
		}
		own.Metrics.TokenFile = c.layer.own.Metrics.TokenFile
	}
	return &own
}

// ClusterValues returns the cluster settings that c was built with, including those that the node overrides.
func (c *Config) ClusterValues() clustersettings.Values {
	if c.layer == nil {
		return nil
	}
	return c.layer.values
}

// overrides reports whether the file or the environment decides a replicated key. c has no cluster settings.
func (c *Config) overrides(key string) bool {
	switch {
	case key == keyFIPSMode && os.Getenv(fipsVariable) != "":
		return true
	case key == keyMetricsToken:
		return c.inFile("metrics.token_file")
	case !c.inFile(key), c.generated && c.isInitial(key):
		return false
	}
	return key != keySinks && key != keyTargets || c.field(key).Len() == 0 // these two lists are merged
}

// isInitial reports whether a replicated key has the value that a new node gets.
func (c *Config) isInitial(key string) bool {
	v := c.field(key)
	return v.IsZero() || v.Kind() == reflect.Slice && v.Len() == 0 ||
		key == "audit.keep" && c.Audit.Keep == DefaultKeep ||
		key == "audit.searchable" && c.Audit.Searchable == DefaultSearchable
}

// Overridden returns the replicated keys for which the node's file or environment wins, in whole or for one entry.
func (c *Config) Overridden() (keys []string) {
	own := c.Own()
	for _, k := range clustersettings.Keys {
		if own.overrides(k.Name) || c.layer != nil && slices.Contains(c.layer.shadowed, k.Name) {
			keys = append(keys, k.Name)
		}
	}
	return keys
}

// WithCluster returns c with other cluster settings. They override the settings from initial setup, and the file
// overrides them. If the result has a problem that c does not have by itself, the error is a fault.BadField.
func (c *Config) WithCluster(values clustersettings.Values) (*Config, error) {
	own := c.Own()
	next, err := own.merge(values)
	if err != nil {
		return nil, err
	}
	return next, next.newProblem(own)
}

// merge is WithCluster without validation. c has no cluster settings.
func (c *Config) merge(values clustersettings.Values) (*Config, error) {
	effective := maps.Clone(values)
	maps.DeleteFunc(effective, func(key string, _ any) bool {
		_, known := clustersettings.Lookup(key) // a later version may have added the key
		return !known || c.overrides(key)
	})
	next, err := c.decodeCluster(effective)
	if err != nil {
		return nil, err
	}
	next.layer = &clusterLayer{own: c, values: values}
	for key := range effective {
		switch key {
		case keySinks:
			next.Audit.Sinks = mergeEntries(next.layer, key, c.Audit.Sinks, next.Audit.Sinks)
		case keyTargets:
			next.Backup.Targets = mergeEntries(next.layer, key, c.Backup.Targets, next.Backup.Targets)
		default:
			next.layer.keys = append(next.layer.keys, key)
		}
	}
	return next, nil
}

// decodeCluster returns a copy of c in which values replace the fields.
func (c *Config) decodeCluster(values clustersettings.Values) (*Config, error) {
	next := *c
	if len(values) == 0 {
		return &next, nil
	}
	raw, err := json.Marshal(values.Nested())
	if err != nil {
		return nil, err
	}
	document, err := yamlfile.Parse(raw)
	if err == nil {
		document.NullIsText = func(string) bool { return false }
		err = document.Decode(&next)
	}
	if e, ok := errors.AsType[*yamlfile.Error](err); ok && e.Key != "" {
		return nil, fault.BadField(e.Key, e.Err.Error())
	} else if err != nil {
		return nil, fault.BadField("settings", "cannot be read; remove control characters") // err may quote a secret
	}
	if _, ok := values[keyMetricsToken]; ok {
		next.Metrics.TokenFile = ""
	}
	return &next, nil
}

// entry is an element of a list that has entries from both the node and the cluster.
type entry interface {
	// identify returns the entry's name, and whether the entry is a path on the host.
	identify() (name string, onHost bool)
}

func (c *SinkConfig) identify() (name string, onHost bool)         { return c.Name, c.Path != "" }
func (t *BackupTargetConfig) identify() (name string, onHost bool) { return t.Name, t.Directory != "" }

// mergeEntries returns the node's entries, followed by the cluster's entries with other names. Of the entries from
// initial setup, it keeps only those that the cluster cannot express.
func mergeEntries[T any, P interface {
	*T
	entry
}](layer *clusterLayer, key string, own, shared []T) (list []T) {
	taken := map[string]bool{}
	for i := range own {
		if name, onHost := P(&own[i]).identify(); onHost || layer.own.inFile(key) {
			list, taken[name] = append(list, own[i]), true
		}
	}
	for i := range shared {
		if name, _ := P(&shared[i]).identify(); taken[name] {
			layer.shadowed = append(layer.shadowed, key)
			continue
		}
		layer.keys, list = append(layer.keys, fmt.Sprintf("%s[%d]", key, len(list))), append(list, shared[i])
	}
	return list
}

// fromCluster reports whether the value of a key, such as audit.sinks[1].url, is a cluster setting.
func (c *Config) fromCluster(key string) bool {
	return c.layer != nil && slices.ContainsFunc(c.layer.keys, func(k string) bool {
		rest, ok := strings.CutPrefix(key, k)
		return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
	})
}

// newProblem returns the first problem of c that the configuration without cluster settings does not have.
func (c *Config) newProblem(own *Config) error {
	problems := func(c *Config) []*Problem {
		return Problems(c.locate(c.valueProblems(), errors.Join(c.contentProblems()...), c.moduleProblem()))
	}
	known := problems(own)
	for _, p := range problems(c) {
		if !slices.ContainsFunc(known, func(k *Problem) bool { return k.Key == p.Key && k.Err.Error() == p.Err.Error() }) {
			return badField(p)
		}
	}
	return nil
}

// badField describes a problem with a cluster setting. It names the content field where the problem names a file.
func badField(p *Problem) error {
	key, isFile := strings.CutSuffix(p.Key, "_file")
	if _, isContent := contentOf(key); !isFile || !isContent {
		return fault.BadField(cmp.Or(p.Key, "settings"), p.Err.Error())
	}
	if detail := p.Err.Error(); !strings.Contains(detail, "the file") && !strings.Contains(detail, "path") {
		return fault.BadField(key, strings.ReplaceAll(detail, "_file", ""))
	}
	return fault.BadField(key, "is required")
}

// moduleProblem reports FIPS settings with which this binary would not start.
func (c *Config) moduleProblem() error {
	mode, err := c.FIPS.EffectiveMode()
	if err != nil {
		return nil //nolint:nilerr // valueProblems reports it
	}
	_, err = host.CheckFIPSAfterRestart(mode, c.FIPS.ValidatedOnly)
	return inSetting(keyFIPSMode, err)
}

// CheckCluster reports why the cluster settings of c must not be replaced with the proposed ones, as a fault.BadField.
// Unlike WithCluster, it also validates the values that this node overrides, because other nodes will use them.
func (c *Config) CheckCluster(proposed clustersettings.Values) error {
	own := c.Own()
	alone := maps.Clone(proposed)
	if os.Getenv(fipsVariable) != "" {
		delete(alone, keyFIPSMode)
		delete(alone, "fips.validated_only")
	}
	all, err := own.decodeCluster(alone)
	if err != nil {
		return err
	}
	if err := all.newProblem(own); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(c.ClusterValues())) {
		if _, stays := proposed[key]; !stays && own.storesReplicable(key) {
			return fault.BadField(key, "cannot be unset, because the value from initial setup would apply again; "+
				`set the value that you want, such as [], "" or false`)
		}
	}
	_, err = c.WithCluster(proposed)
	return err
}

// storesReplicable reports whether initial setup gave a key a value that a cluster setting replaces.
func (c *Config) storesReplicable(key string) bool {
	if _, known := clustersettings.Lookup(key); !known || c.source(key) != SourceSetup || c.overrides(key) {
		return false
	}
	switch key {
	case keySinks:
		return slices.ContainsFunc(c.Audit.Sinks, func(s SinkConfig) bool { return s.Path == "" })
	case keyTargets:
		return slices.ContainsFunc(c.Backup.Targets, func(t BackupTargetConfig) bool { return t.Directory == "" })
	}
	return !c.field(key).IsZero()
}

// WithUsable is like WithCluster, but leaves out each section that WithCluster or the function try rejects, so that no
// cluster setting can stop a node. It returns the error of each such section.
func (c *Config) WithUsable(
	values clustersettings.Values, try func(*Config) error,
) (next *Config, rejected map[string]error) {
	attempt := func(values clustersettings.Values) (*Config, error) {
		next, err := c.WithCluster(values)
		if err != nil {
			return nil, err
		}
		return next, try(next)
	}
	if next, err := attempt(values); err == nil {
		return next, nil
	}
	sections := map[string]clustersettings.Values{}
	for key, value := range values {
		name := clustersettings.Section(key)
		if sections[name] == nil {
			sections[name] = clustersettings.Values{}
		}
		sections[name][key] = value
	}
	next, rejected = c.Own(), map[string]error{}
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		maps.Copy(sections[name], next.ClusterValues())
		if more, err := attempt(sections[name]); err != nil {
			rejected[name] = err
		} else {
			next = more
		}
	}
	return next, rejected
}

// startSections lists the sections that a node takes from its copy of the cluster settings as it starts. They have no
// secrets and open no port. The node applies the others once it has opened its HSM.
var startSections = []string{"fips", "limits", "proxies", "proxy_protocol", "service_name", "tls", "vault"}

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
