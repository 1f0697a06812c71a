#!/bin/sh
# Makes a small machine in the directory $1, and runs the other arguments there. It must be the first process of
# namespaces of its own. The machine has this one's programs, under a layer that takes what is written, and none of
# its units, settings or disks. The shell commands in $PREPARE run in the machine's root directory before it boots.
set -eu
[ $$ = 1 ]
mount --make-rprivate /
mount -t tmpfs -o mode=755 tmpfs "$1"
cd "$1"
mkdir -p usr layer/upper layer/work etc/systemd/system dev proc sys run tmp home old mnt var/tmp var/log var/lib/dpkg
chmod 1777 tmp var/tmp
mount -t overlay -o "lowerdir=/usr,upperdir=$1/layer/upper,workdir=$1/layer/work" overlay usr
for dir in bin sbin lib lib64; do ln -s usr/$dir $dir; done

mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do cp -a /dev/$device dev/; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx

echo 'root:x:0:0::/:/bin/sh' >etc/passwd
echo 'root:x:0:' >etc/group
echo 'ID=test' >etc/os-release
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
printf '[Journal]\nReadKMsg=no\nAudit=\n' >etc/systemd/journald.conf
units=usr/lib/systemd/system
mv $units/systemd-journald.service $units/systemd-journald.socket etc/systemd/system/
rm -rf $units $units-generators usr/bin/kill
mount -t tmpfs tmpfs usr/local
mkdir $units
for target in sysinit basic multi-user network-online shutdown; do printf '[Unit]\n' >$units/$target.target; done

sh -euc "$PREPARE"
pivot_root . old
umount -l old
shift
exec env -i container=test "$@"
