# The Prometheus configuration for the cluster of docs/operate/production.md.
# Prometheus resolves the paths against the directory of this file.
rule_files: [alerts.yaml]
scrape_configs:
  # Use one job per cluster. The alerts select the jobs whose names start with "foxtail".
  - job_name: foxtail
    scrape_interval: 15s
    # For nodes without TLS, delete the next two lines. For mutual TLS, add cert_file and key_file.
    scheme: https
    tls_config: {ca_file: foxtail-ca.crt}
    # The user needs only two commands: ACL SETUSER prometheus on >SECRET +info +raft|status
    basic_auth:
      username: prometheus
      password_file: foxtail-password
    # The targets are static, so that a missing node raises an alert. Each name must be in the node's certificate.
    # The nodes of kubernetes.yaml are foxtail-0.foxtail-nodes, foxtail-1.foxtail-nodes and foxtail-2.foxtail-nodes.
    static_configs:
      - targets: ["fox1:9121", "fox2:9121", "fox3:9121"]
