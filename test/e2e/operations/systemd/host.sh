#!/bin/bash
# host.sh ROOT SHARED: boots systemd on a new root in memory, with this machine's /usr read-only,
# without Node and without any service but the journal. Run it as PID 1 of private namespaces.
set -eu
[ $$ = 1 ]
mkdir -p "$1" && mount -t tmpfs -o mode=755 root "$1" && cd "$1"
mkdir -p usr etc/pam.d proc sys dev run tmp var/{lib,tmp} root shared old
ln -s usr/{bin,sbin,lib,lib64} .
mount --bind -o ro /usr usr
mount --bind -o ro "$2" shared
units=usr/lib/systemd/system
for path in usr/local $units{,-generators} dev run sys; do mount -t tmpfs -o mode=755 none $path; done
[ ! -e usr/bin/node ] || mount --bind /dev/null usr/bin/node
cp /$units/systemd-journald.{service,socket} $units
for name in sysinit basic multi-user; do
  printf '[Unit]\nWants=systemd-journald.service\n' >$units/$name.target
done
printf '[Unit]\nDefaultDependencies=no\n' >>$units/sysinit.target
cp -a /dev/{null,zero,full,random,urandom,tty} dev
mkdir -p dev/{pts,shm} sys/fs/cgroup
mount -t devpts -o newinstance devpts dev/pts && ln -s pts/ptmx dev/ptmx
mount -t cgroup2 none sys/fs/cgroup
mount -t proc proc proc && mount --bind -o ro proc/sys proc/sys
echo root:x:0:0::/root:/bin/sh >etc/passwd
echo root:x:0: >etc/group
printf '%s required pam_permit.so\n' auth account session >etc/pam.d/other
pivot_root . old && umount -l old
# As on a real host. LoadCredential= mounts from another namespace.
mount --make-shared /run
exec setpriv --bounding-set=-sys_module,-sys_time,-sys_boot,-sys_rawio,-syslog,-audit_control \
  env -i container=test /lib/systemd/systemd --unit=multi-user.target
