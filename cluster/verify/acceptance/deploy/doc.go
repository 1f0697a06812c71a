// Package deploy has tests that use the files of cluster/deploy, .ci and .github as their tools do.
//
// The image is a root directory that is made from the Dockerfile's lines, and so are the containers of compose.yaml
// and of the chart. The unit runs under a real systemd. These tests need root, because each has namespaces of its
// own for its network and its mounts. They are in the slow tier, because they compile a static binary. .ci/release
// builds the package that systemd gets. A test skips, and says why, where a tool or a privilege is missing.
//
// The tests of the Helm chart (slow tier) need helm on the PATH. kubernetes.yaml is generated from the chart:
// -update writes the file.
//
// TestDocker (-tags integration, slow tier) runs docs/operate/docker.md on the real engine that DOCKER_HOST names.
// docker_linux_test.go and docker_compat_linux_test.go have the scenarios of the two images, and
// docker_engine_linux_test.go keeps them apart from the engine's other use.
//
// TestKubernetes (-tags integration, slow tier) installs the chart into a real control plane, in a network namespace
// without a route out. The test also needs etcd, kube-apiserver, kube-controller-manager and kubectl. Its files are:
//
//	kube_scenarios  the procedures of docs/operate/kubernetes.md
//	kube_release    the operations and checks that the scenarios consist of
//	kube_writer     the client that writes throughout
//	kube_api        the control plane, and requests to it
//	kube_site       the Kubernetes namespace of one scenario
//	kube_kubelet    the stand-in for the scheduler and the kubelet: restarts, probes and hooks
//	kube_sandbox    the network, the environment and the volumes of a pod
//	kube_services   the stand-ins for DNS and kube-proxy
//
// TestLoadBalancer and TestDNS (-tags integration, slow tier) follow the recipes of docs/operate/load-balancer.md.
package deploy
