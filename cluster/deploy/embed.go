// Package deploy holds the files for systemd, Docker, Kubernetes, HAProxy and Prometheus. It embeds the files from
// which foxtail init generates a cluster's configuration. Each is a working example for the nodes fox1 to fox3.
package deploy

import _ "embed"

var (
	// NodeConfig is the configuration of a production node.
	//
	//go:embed production.conf
	NodeConfig string

	// HAProxyConfig is the configuration of the load balancer on an application host.
	//
	//go:embed haproxy.cfg
	HAProxyConfig string

	// PrometheusConfig is the configuration of a Prometheus server that scrapes one cluster.
	//
	//go:embed prometheus.yaml
	PrometheusConfig string

	// Alerts holds the alerting rules that PrometheusConfig names.
	//
	//go:embed alerts.yaml
	Alerts string
)
