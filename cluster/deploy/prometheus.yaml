# What Prometheus needs for the nodes of kubernetes.yaml, in the same namespace. Elsewhere, change the targets.
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: foxtail
    scrape_interval: 15s
    # The metrics need credentials if clients do. Mount the secret "foxtail" here, or better the password of a user
    # that may do no more: ACL SETUSER prometheus on >SECRET +info
    basic_auth:
      username: default
      password_file: /etc/prometheus/secrets/foxtail/password
    # By their names, so that a node that is gone stays a target, and is missed.
    static_configs:
      - targets: ["foxtail-0.foxtail-nodes:9121", "foxtail-1.foxtail-nodes:9121", "foxtail-2.foxtail-nodes:9121"]
