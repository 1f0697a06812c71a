# Turns the smallest machine into one for the manual. It runs in the machine's root directory, before the boot.
share() { mkdir -p "$1" ".$2" && mount --bind ${3:+-o "$3"} "$1" ".$2"; }

hostname "$HOST"
cp "$LAB/hosts" etc/hosts
echo 'hosts: files' >etc/nsswitch.conf
for file in alternatives ssl/openssl.cnf; do
	[ ! -e /etc/$file ] || cp -a --parents /etc/$file .
done
mkdir -p etc/pam.d
printf '%s\n' 'auth sufficient pam_rootok.so' 'session required pam_permit.so' >etc/pam.d/runuser
sed -i 's|^root:x:0:0::/:|root:x:0:0::/root:|' etc/passwd

share "$LAB/homes/$HOST" /root
share "$LAB/homes" /lab/homes
share "$LAB/backup" /backup
cp "$TESTDATA/shell.sh" lab/
install -D "$TESTDATA/redis-cli.sh" lab/bin/redis-cli
install -D "$TEST_MANUAL_BINARY" usr/local/bin/foxtail

# Go and the source tree have the same paths as on the host, so that the build cache applies.
mkdir -p layer/repo layer/repo-work ".$REPO"
mount -t overlay -o "lowerdir=$REPO,upperdir=$PWD/layer/repo,workdir=$PWD/layer/repo-work" overlay ".$REPO"
share "$GOROOT" "$GOROOT" ro
share "$GOMODCACHE" "$GOMODCACHE" ro
share "$GOCACHE" "$GOCACHE"
