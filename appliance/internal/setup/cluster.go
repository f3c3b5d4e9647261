package setup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
)

const (
	clusterSection = "cluster_settings"
	metricsListen  = "0.0.0.0:9464"
)

// clusterProblems adds each problem in an error about cluster settings.
func (k *checks) clusterProblems(err error) {
	bad, ok := errors.AsType[*fault.Error](err)
	switch {
	case ok && len(bad.Fields) > 0:
		for _, f := range bad.Fields {
			k.problem(clusterSection+"."+f.Name, f.Detail)
		}
	case err != nil:
		k.problem(clusterSection, err.Error())
	}
}

// clusterValues returns the first revision of the cluster settings, with the defaults that follow from the input.
func (k *checks) clusterValues(s nodeSettings, in *wire.FirstRun) clustersettings.Values {
	values, err := clustersettings.Parse(in.ClusterSettings)
	if err == nil {
		values, err = clustersettings.Values{}.Change(values, nil)
	}
	if err != nil {
		k.clusterProblems(err)
		return nil
	}
	for i, name := range in.PrometheusTargets {
		if err := config.CheckName(name); err != nil {
			k.problem(fmt.Sprintf("prometheus_targets[%d]", i), err.Error())
		}
	}
	if len(in.PrometheusTargets) > 0 && values["metrics.listen"] == nil {
		values["metrics.listen"] = metricsListen
	}
	listen, _ := values["metrics.listen"].(string)
	name, _, _ := net.SplitHostPort(listen)
	if listen != "" && values["metrics.token"] == nil && name != "localhost" && !net.ParseIP(name).IsLoopback() {
		values["metrics.token"] = rand.Text()
	}
	if len(values) > 0 && !config.SetsAuditRetention(values.Nested(), s.input, s.file) { // so that backups have them
		maps.Copy(values, config.InitialRetention())
	}
	file := nodeSettings{file: s.file} // it overrides the cluster settings, which override the input
	if values["metrics.token"] != nil && file.get("metrics.token_file") != nil {
		k.problem(clusterSection+".metrics.token", "metrics.token_file in the configuration file would override it; "+
			"remove it there")
	}
	if values["service_name"] != nil {
		k.propose(s, clusterSection+".service_name", "listen", apiListen)
	}
	for _, key := range clustersettings.Keys {
		if values[key.Name] != nil && !key.List && file.get(key.Name) == nil {
			k.origins = append(k.origins, origin{"config." + key.Name, clusterSection + "." + key.Name})
		}
	}
	if len(in.PrometheusTargets) > 0 && listen == "" {
		k.warn("prometheus_targets", "Setup ignores prometheus_targets, because metrics.listen is empty.")
	}
	return values
}

// ignored warns of the values in the setup input that another source overrides in c. The argument "given" lists the
// node settings of the input.
func (k *checks) ignored(c *config.Config, given []string) {
	for _, name := range c.Replaced() {
		if key, _, _ := strings.Cut(name, "["); slices.Contains(given, key) {
			k.warn("config."+name, "Setup ignores config.%s, because the cluster settings override it. Set it only in %s.",
				name, clusterSection)
		}
	}
	for _, key := range c.Overridden() {
		if name := clusterSection + "." + key; c.ClusterValues()[key] != nil {
			k.warn(name, "This node ignores %s, or an entry of it, because its own configuration overrides it. Remove "+
				"it there, so that this node follows the cluster.", name)
		}
	}
}

// prometheusJob returns the job that scrapes the hosts, or else this node. It is nil unless the cluster settings enable
// metrics.
func prometheusJob(c *config.Config, values clustersettings.Values, hosts []string) *wire.PrometheusJob {
	listen, _ := values["metrics.listen"].(string)
	bound, port, err := net.SplitHostPort(listen)
	if err != nil {
		return nil
	}
	job := new(wire.PrometheusJob)
	job.Token, _ = values["metrics.token"].(string)

	local := bound == "localhost" || net.ParseIP(bound).IsLoopback()
	switch {
	case len(hosts) > 0:
	case local && len(c.Names) == 0:
		hosts = []string{"localhost"}
	default:
		hosts = c.CertificateNames()[:1]
	}
	for _, name := range hosts {
		if target := net.JoinHostPort(name, port); !slices.Contains(job.Targets, target) {
			job.Targets = append(job.Targets, target)
		}
	}
	return job
}
