// Package deploy holds the configuration of the monitoring systems. It embeds the files that initial setup hands out.
package deploy

import _ "embed" // for the files

// PrometheusRules is the file of alert rules.
//
//go:embed prometheus/rules.yml
var PrometheusRules string

// PrometheusJob is a Prometheus configuration with the rules and the scrape job.
//
//go:embed prometheus/job.yml
var PrometheusJob string

// PrometheusInstaller is a shell script that merges PrometheusJob into the configuration of a Prometheus server.
//
//go:embed prometheus/install.sh
var PrometheusInstaller string
