// Package deploy has tests that use the files of cluster/deploy, .ci and .github as their tools do.
//
// The image is a root directory that is made from the Dockerfile's lines, and so are the containers of compose.yaml
// and kubernetes.yaml. The unit runs under a real systemd. These tests need root, because each has namespaces of its
// own for its network and its mounts, and -thorough, because they compile a static binary. With -long, .ci/release
// builds the package that systemd gets. A test skips, and says why, where a tool or a privilege is missing.
//
// The tests of the Helm chart (-thorough) need helm on the PATH, and no Kubernetes cluster. They start the pods that
// the chart renders in the same way. kubernetes.yaml is generated from the chart: -thorough -update writes the file.
//
// TestLoadBalancer and TestDNS (-tags integration -thorough) follow the recipes of docs/operate/load-balancer.md.
package deploy
