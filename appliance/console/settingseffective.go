package console

import (
	"cmp"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/settingsform"
	"cryptoserve/engine/record/clustersettings"
)

// settingValue is the value of a setting on a node. Its text is empty if the API does not report it.
type settingValue struct{ text, source string }

func (v settingValue) String() string {
	if v.text == "" {
		return v.source
	}
	return v.text + " (" + v.source + ")"
}

// configuredValue follows the precedence of the node's file, the cluster settings, initial setup and the default.
func configuredValue(s *wire.ClusterSettings, n *wire.NodeSettings, f *settingsform.Field) settingValue {
	stored := clustersettings.Values(s.Values).Brief(f.Name)
	isField := func(v wire.SettingFromSetup) bool { return v.Key == f.Name }
	setup := slices.IndexFunc(n.FromSetup, isField)
	own := slices.IndexFunc(n.FromFile, isField)
	overridden := slices.Contains(n.Overridden, f.Name)
	merged := stored != "" && !overridden

	switch {
	case own >= 0 && merged:
		return settingValue{n.FromFile[own].Value, "cluster setting and node configuration"}
	case own >= 0:
		return settingValue{n.FromFile[own].Value, "node configuration"}
	case overridden: // a local entry hides the cluster's entry of the same name
		return settingValue{source: "the value in the node's file"}
	case stored != "" && setup >= 0: // a directory target stays beside the cluster's targets
		return settingValue{stored + ", " + n.FromSetup[setup].Value, "cluster setting and initial setup"}
	case stored != "":
		return settingValue{stored, "cluster setting"}
	case setup >= 0:
		return settingValue{n.FromSetup[setup].Value, "initial setup"}
	case f.Type == settingsform.Entries:
		return settingValue{source: "no shared entries"}
	default:
		return settingValue{cmp.Or(f.Default, "none"), "default"}
	}
}

// valueOnNode is like configuredValue, but does not present a value as effective before the node uses it.
func valueOnNode(s *wire.ClusterSettings, n *wire.NodeSettings, f *settingsform.Field) settingValue {
	value := configuredValue(s, n, f)
	rejected := slices.ContainsFunc(n.Rejected, func(entry string) bool { // each starts with its key
		return strings.HasPrefix(entry, clustersettings.Section(f.Name))
	})

	switch {
	case !n.Reported:
		return settingValue{source: "not reported"}
	case rejected || n.Revision < s.Revision:
		return settingValue{source: "not confirmed to be " + value.String()}
	case slices.Contains(n.Pending, f.Name):
		return settingValue{source: value.String() + " only after a restart"}
	default:
		return value
	}
}

// effectiveValue returns the value that the nodes use for a setting, or names each node's if they differ. It returns
// the zero value for any other key, such as that of an entry's field.
func effectiveValue(s *wire.ClusterSettings, key string) settingValue {
	fields := settingsform.Select(func(f *settingsform.Field) bool { return f.List == "" && f.Name == key })
	if len(fields) == 0 {
		return settingValue{}
	}

	var values []settingValue
	nodes := map[settingValue][]string{}
	for i := range s.Nodes {
		value := valueOnNode(s, &s.Nodes[i], fields[0])
		if nodes[value] == nil {
			values = append(values, value)
		}
		nodes[value] = append(nodes[value], s.Nodes[i].Name)
	}
	if len(values) == 1 {
		return values[0]
	}

	var parts []string
	for _, value := range values {
		parts = append(parts, value.String()+" on "+strings.Join(nodes[value], ", "))
	}
	return settingValue{source: strings.Join(parts, "; ")}
}

// showEffectiveValues fills in the previous value of each setting that the cluster settings did not have.
func showEffectiveValues(s *wire.ClusterSettings, changes []wire.SettingChange) {
	for i, c := range changes {
		changes[i].Before = cmp.Or(c.Before, effectiveValue(s, c.Field).String())
	}
}
