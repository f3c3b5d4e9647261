package config

import (
	"cmp"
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
)

// newProblem returns the first problem of c that the configuration without cluster settings does not have.
func (c *Config) newProblem(own *Config) error {
	problems := func(c *Config) []*Problem {
		return Problems(c.locate(c.valueProblems(), errors.Join(c.contentProblems()...), c.moduleProblem(),
			c.Limits.checkMaximums()))
	}
	known := problems(own)
	for _, p := range problems(c) {
		if !slices.ContainsFunc(known, func(k *Problem) bool { return k.Key == p.Key && k.Err.Error() == p.Err.Error() }) {
			return badField(p)
		}
	}
	return nil
}

// entryError is an error about one setting of an entry, from the package that validates the entry as a whole.
type entryError interface {
	error
	Setting() string
}

// fileSettingError is a problem with a setting that names a file. It has a second text for the cluster settings, which
// hold the file's content instead.
type fileSettingError struct{ forFile, forContent string }

func (e fileSettingError) Error() string { return e.forFile }

// requiredFile returns the error for a setting that has neither a file nor its content.
func requiredFile(detail string) error { return fileSettingError{detail, "is required"} }

// badField describes a problem with a cluster setting. It names the content field where the problem names a file.
func badField(p *Problem) error {
	key := cmp.Or(p.Key, "settings")
	if e, ok := errors.AsType[entryError](p.Err); ok {
		key += "." + e.Setting()
	}

	contentKey := strings.TrimSuffix(key, "_file")
	if _, ok := contentOf(contentKey); ok {
		key = contentKey
	}

	if e, ok := errors.AsType[fileSettingError](p.Err); ok {
		return fault.BadField(key, e.forContent)
	}
	return fault.BadField(key, p.Err.Error())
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
	for _, k := range clustersettings.Keys {
		if err := own.checkStored(k, c.ClusterValues()[k.Name], proposed[k.Name]); err != nil {
			return err
		}
	}
	next, err := c.WithCluster(proposed)
	if err != nil {
		return err
	}
	// Only a change is rejected: a node that already lacks the target must still start, and accept other settings.
	if name := next.missingArchive(); name != "" && name != c.missingArchive() {
		return fault.BadField("audit.archive", fmt.Sprintf("%q is not a backup target of this node; correct the name, "+
			"or add the target to backup.targets", name))
	}
	return nil
}

// missingArchive returns audit.archive unless a backup target has that name.
func (c *Config) missingArchive() string {
	if slices.ContainsFunc(c.Backup.Targets, func(t BackupTargetConfig) bool { return t.Name == c.Audit.Archive }) {
		return ""
	}
	return c.Audit.Archive
}

// checkStored rejects a change whose effect on a value from initial setup would not show in its description, which
// compares only cluster settings. A nil value is unset.
func (c *Config) checkStored(k clustersettings.Key, before, next any) error {
	switch {
	case !c.storesReplicable(k.Name):
	case before != nil && next == nil:
		return fault.BadField(k.Name, "cannot be unset, because the value from initial setup would apply again; "+
			`set the value that you want, such as [], "" or false`)
	case before == nil && next != nil && k.List:
		listed := clustersettings.EntryNames(next)
		for _, name := range clustersettings.EntryNames(c.replicableEntries(k.Name)) {
			if !slices.Contains(listed, name) {
				return fault.BadField(k.Name, fmt.Sprintf("would remove %q, which initial setup configured; include it, or "+
					"first run 'cryptoserve cluster settings adopt NODE' for the node", name))
			}
		}
	}
	return nil
}

// storesReplicable reports whether initial setup gave a key a value that a cluster setting replaces.
func (c *Config) storesReplicable(key string) bool {
	k, known := clustersettings.Lookup(key)
	switch {
	case !known || c.source(key) != SourceSetup || c.overrides(key):
		return false
	case k.List:
		return len(c.replicableEntries(key)) > 0
	}
	return !c.field(key).IsZero()
}

// replicableEntries returns the entries of a list that the cluster could store.
func (c *Config) replicableEntries(key string) (entries []any) {
	list := c.field(key)
	for i := range list.Len() {
		if e, merged := list.Index(i).Addr().Interface().(entry); merged {
			if _, local := e.identify(); local {
				continue
			}
		}
		entries = append(entries, plain(list.Index(i)))
	}
	return entries
}

// WithUsable is like WithCluster, but leaves out each setting that WithCluster or the function try rejects, so that no
// cluster setting can stop a node. It returns one error for each section that is incomplete.
func (c *Config) WithUsable(
	values clustersettings.Values, try func(*Config) error,
) (next *Config, rejected map[string]error) {
	own := c.Own()
	next = own
	add := func(more clustersettings.Values) error {
		all := clustersettings.Values{}
		maps.Copy(all, next.ClusterValues())
		maps.Copy(all, more)
		result, err := own.WithCluster(all)
		if err == nil {
			err = try(result)
		}
		if err == nil {
			next = result
		}
		return err
	}
	if add(values) == nil {
		return next, nil
	}
	sections, rejected := map[string]clustersettings.Values{}, map[string]error{}
	for key, value := range values {
		name := clustersettings.Section(key)
		if sections[name] == nil {
			sections[name] = clustersettings.Values{}
		}
		sections[name][key] = value
	}
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		err := add(sections[name])
		if err == nil {
			continue
		}
		rejected[name] = err
		left := slices.Sorted(maps.Keys(sections[name]))
		for range 2 { // a key can depend on a later one
			left = slices.DeleteFunc(left, func(key string) bool { return add(clustersettings.Values{key: values[key]}) == nil })
		}
		for _, key := range left {
			if name != "fips" && own.storesReplicable(key) { // the cluster has replaced that value, so it must not return
				_ = add(clustersettings.Values{key: plain(reflect.Zero(own.field(key).Type()))}) // already reported
			}
		}
	}
	return next, rejected
}
