#!/bin/bash
# three-hosts.sh DIRECTORY: starts the hosts 10.0.0.1 to 10.0.0.3, each with its own network, /etc,
# /var/lib and Docker engine, and writes an `ssh` that enters them. Run it as PID 1 of private
# namespaces, whose network then belongs to the operator's machine. It ends with its input.
set -eu
[ $$ = 1 ]
cd "$1"
ip link add lan type bridge && ip address add 10.0.0.9/24 dev lan && ip link set lan up
for n in 1 2 3; do
  host=$PWD/10.0.0.$n
  mkdir -p "$host"/{etc,work,lib}
  unshare --net --mount sh -ec '
    mount -t overlay -o "lowerdir=/etc,upperdir=$0/etc,workdir=$0/work" etc /etc
    mount --bind "$0/lib" /var/lib
    mount -t tmpfs tmpfs /run
    echo $$ >"$0/pid"
    exec dockerd --bridge none --iptables=false' "$host" &
  until [ -s "$host/pid" ]; do kill -0 $! && sleep 0.1; done
  ip link add "port$n" master lan up type veth peer eth0 netns $!
  nsenter --net --target $! sh -ec "ip link set lo up; ip link set eth0 up; ip address add 10.0.0.$n/24 dev eth0"
done
mkdir bin
cat >bin/ssh <<EOF
#!/bin/sh
pid=\$(cat "$PWD/\${1#root@}/pid") && shift || exit 255
exec env -i nsenter --net --mount --target "\$pid" env PATH=/usr/sbin:/usr/bin sh -c "\$*"
EOF
chmod +x bin/ssh
echo 'hosts started'
read -r || true
