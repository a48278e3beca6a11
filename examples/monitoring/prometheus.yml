# prometheus --config.file=prometheus.yml
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: quorate
    # For agents with keys or roles:
    # authorization: { credentials_file: prometheus.token }
    # For agents with keys:
    # scheme: https
    # tls_config: { ca_file: keys/authority.crt }
    static_configs:
      # Every agent, at the port that it listens on.
      - targets: ["127.0.0.1:7400", "127.0.0.1:7401", "127.0.0.1:7402"]
