package console

// monitoringPage shows which nodes have been scraped, and how to connect Prometheus.
func monitoringPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Node", "Metrics since startup"}}
	for _, m := range activeMembers(&c) {
		state := cell{Text: "not scraped", State: "warn"}
		if m.Process == nil {
			state = stateCell("unknown")
		} else if m.Process.Scraped {
			state = cell{Text: "scraped", State: "good"}
		}
		t.Rows = append(t.Rows, []cell{nodeCell(m.Name, m.ID), state})
	}
	edit := v.buttons("", "change-cluster-settings")
	if len(edit) > 0 {
		edit[0].Text, edit[0].URL = "Edit metrics settings", settingURL("metrics.listen")
	}
	return &page{
		Title: "Monitoring", Lead: "Each node serves its own Prometheus metrics, so scrape all of them.",
		Sections: []section{
			{Title: "Nodes", Table: t},
			{
				Title: "1. Enable the metrics endpoint", Buttons: edit,
				Text: []string{"Add these cluster settings unless they are set. Replace TOKEN with the output of 'openssl rand -hex 32'."},
				Code: &code{Label: "Cluster settings", Text: "metrics.listen: 0.0.0.0:9464\nmetrics.token: TOKEN"},
			},
			{
				Title: "2. Add a Prometheus job",
				Text: []string{"List every node as a target, and store the token and the cluster's CA certificate in these files. " +
					"Alert rules and a Grafana dashboard are in /usr/share/cryptoserve on each host."},
				Code: &code{Label: "prometheus.yml", Text: scrapeConfig},
			},
		},
	}, nil
}

const scrapeConfig = `scrape_configs:
  - job_name: cryptoserve
    scheme: https
    authorization:
      credentials_file: /etc/prometheus/cryptoserve/token
    tls_config:
      ca_file: /etc/prometheus/cryptoserve/ca.pem
    static_configs:
      - targets: ["HOST:9464"]`
