package enginetest

import (
	"context"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

// CheckSettings implements settings.SettingsNodes. node_2 overrides service_name, and rejects the KMIP address ":1".
func (p *Peers) CheckSettings(
	_ context.Context, node string, proposed clustersettings.Values,
) (check clustersettings.Check, err error) {
	switch {
	case node == unreachableNode:
		return check, errUnreachable
	case node == "node_2" && proposed["kmip.listen"] == ":1":
		return check, fault.BadField("kmip.listen", "is in use")
	case node == "node_2":
		check.Overridden = []string{"service_name"}
	}
	if proposed["fips.mode"] != nil {
		check.Restart = []string{"fips.mode"}
	}
	return check, nil
}

// ExportSettings implements settings.SettingsNodes.
func (p *Peers) ExportSettings(_ context.Context, node string) (clustersettings.Export, error) {
	if node == unreachableNode {
		return clustersettings.Export{}, errUnreachable
	}
	return clustersettings.Export{
		Values:  clustersettings.Values{"vault.enabled": true, "metrics.token": "token of " + node},
		Skipped: []string{"backup.targets[local]: is a path on this host"},
	}, nil
}

// ProbeSettings implements settings.SettingsNodes. The probe of an entry named "down" fails, and node_2 runs a
// version without probes.
func (p *Peers) ProbeSettings(
	_ context.Context, node string, _ clustersettings.Values, parts []string,
) (probes []clustersettings.Probe, err error) {
	if node == "node_2" {
		return nil, errUnreachable
	}
	for _, part := range parts {
		probe := clustersettings.Probe{Part: part, Result: clustersettings.Passed}
		if strings.HasSuffix(part, "[down]") {
			probe.Result, probe.Detail = clustersettings.Failed, "connection refused"
		}
		probes = append(probes, probe)
	}
	return probes, nil
}

// SetSecretLimit stores the first revision of the cluster settings, with entity.SecretBytesSetting.
func (n *Node) SetSecretLimit(size int) {
	values := clustersettings.Values{entity.SecretBytesSetting: size}
	n.Check(n.Engine.Settings.InitializeSettings(context.Background(), n.Engine.Admission.ApplianceCall("setup", ""), values))
}
