// Package machine boots small Linux machines for tests: namespaces with a root directory of their own, in which a real
// systemd is the first process. A machine has the programs of the host, and none of its units, settings or disks.
//
// Booting takes root, and the caller must already run in mount and PID namespaces of its own, so that no mount and no
// process outlives the test. Only tests import this package.
package machine
