// Package deploy has tests that use the files of cluster/deploy, .ci and .github as their tools do.
//
// The image is a root directory that is made from the Dockerfile's lines, and so are the containers of compose.yaml
// and kubernetes.yaml. The unit runs under a real systemd. These tests take root, as each has namespaces of its own
// for its network and its mounts, and -thorough, as they compile a static binary. With -long, .ci/release builds the
// package that systemd gets. A test skips, and says why, where a tool or a right is missing.
//
// TestLoadBalancer (-thorough) runs HAProxy with the configuration of docs/operate/load-balancer.md.
package deploy
