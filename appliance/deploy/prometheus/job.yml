# The entries that install.sh adds to prometheus.yml.
rule_files:
- /etc/prometheus/cryptoserve/rules.yml
scrape_configs:
- job_name: cryptoserve
  scheme: https
  authorization: {credentials_file: /etc/prometheus/cryptoserve/token}
  tls_config: {ca_file: /etc/prometheus/cryptoserve/ca.pem}
  file_sd_configs: [{files: [/etc/prometheus/cryptoserve/targets.yml]}]
