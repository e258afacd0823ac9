# Scrapes one cluster. Give each cluster its own job, with a name that starts with "conclave".
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files:
  - alerts.yaml
  # Needs the metrics of your services, from conclave/opentelemetry.
  - recipe-alerts.yaml
scrape_configs:
  - job_name: conclave
    # Without TLS, remove scheme and tls_config.
    scheme: https
    # The files that "conclave credentials prometheus --viewer" writes, copied next to this one.
    tls_config:
      ca_file: ca.pem
      cert_file: cert.pem
      key_file: key.pem
    static_configs:
      # The client URLs of the members, with the hosts that their certificates name.
      - targets: ["m1.example.com:2379", "m2.example.com:2379", "m3.example.com:2379"]
