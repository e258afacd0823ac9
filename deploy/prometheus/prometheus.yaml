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
    static_configs:
      # The --listen-metrics-urls of the members.
      - targets: ["m1.example.com:2381", "m2.example.com:2381", "m3.example.com:2381"]
