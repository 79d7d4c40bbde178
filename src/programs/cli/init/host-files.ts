// The text of the files that `rollcall init` writes for each host and for the operator.
import { isIP } from 'node:net';
import { join } from 'node:path';
import { yamlLibrary } from '../../../shared/input/yaml-library.ts';
import { formatAddress } from '../../../shared/net/address/address.ts';
import { shellWord } from '../../../shared/text/printable.ts';
import { CA_NAME, certificatePaths } from '../certificate-files.ts';
import { haproxyConfig } from '../xds/haproxy-config.ts';

export interface PlannedNode {
  readonly id: string;
  readonly host: string;
}

export const CONFIG_FILE = 'rollcall.yaml';
export const CERTS_DIRECTORY = 'certs';
export const OPERATOR = 'operator';
export const SETTINGS_FILE = 'operator.env';
export const BALANCER_FILE = 'haproxy.cfg';
export const CLUSTER_DIRECTORY = 'rollcall-cluster';
export const INSTALLED = '/etc/rollcall';
export const PORTS = { client: 7400, peer: 7401, http: 7402, probes: 7403, dns: 7453 } as const;
const MAX_JOIN_ADDRESSES = 16;

const addressOf = (host: string, listener: keyof typeof PORTS): string =>
  formatAddress({ host, port: PORTS[listener] });

export const endpointsOf = (nodes: readonly PlannedNode[]): readonly string[] =>
  nodes.map(({ host }) => addressOf(host, 'client'));

export const balancerOf = (nodes: readonly PlannedNode[]): string =>
  `${haproxyConfig(nodes.map(({ host }) => ({ host, port: PORTS.client, probePort: PORTS.probes })))}\n`;

/** On the host itself, its name often resolves to a loopback address. */
export const listenHost = (host: string): string => (isIP(host) === 0 ? '0.0.0.0' : host);

export const joinOf = (members: readonly PlannedNode[]): string =>
  endpointsOf(members).slice(-MAX_JOIN_ADDRESSES).join(',');

export const tlsSettings = (id: string): Readonly<Record<string, string>> => ({
  tls_ca: `${INSTALLED}/${CA_NAME}.crt`,
  tls_cert: `${INSTALLED}/${id}.crt`,
  tls_key: `${INSTALLED}/${id}.key`,
});

/** The configuration of one of the `members` of a new cluster. */
export function configOf(
  cluster: string,
  node: PlannedNode,
  members: readonly PlannedNode[],
): string {
  const { id, host } = node;
  const bound = listenHost(host);
  const initial = members.map((one) => `${one.id}=${addressOf(one.host, 'peer')}`);
  // Each setting is one line, which the restore procedure relies on.
  const settings = yamlLibrary().stringify(
    {
      cluster_id: cluster,
      node_id: id,
      data_dir: '/var/lib/rollcall',
      backup_dir: '/var/lib/rollcall-backups',
      listen_client: addressOf(bound, 'client'),
      listen_peer: addressOf(bound, 'peer'),
      listen_http: addressOf(bound, 'http'),
      listen_probes: addressOf(bound, 'probes'),
      listen_dns: addressOf(bound, 'dns'),
      advertise_client: addressOf(host, 'client'),
      advertise_peer: addressOf(host, 'peer'),
      advertise_http: addressOf(host, 'http'),
      initial_members: initial.join(','),
      join: joinOf(members),
      autopilot: true,
      ...tlsSettings(id),
    },
    { lineWidth: 0 },
  );
  return `${settings}# Clients need a certificate until \`rollcall token bootstrap\`, and a token afterwards.
tls_client_auth: token
# DNS has neither, so it refuses every query until a network has a grant.
dns_require_grant: true
# Lets the operator run that command from another host. It has no effect afterwards.
allow_remote_admin: true
# No namespace can use up the instances or the virtual addresses of the cluster.
reserve_shares: true
# At boot, the host may get its address and the time after the node has started.
wait_for_listen: true
`;
}

export const SYSTEMD_UNIT = `[Unit]
Description=Rollcall node
Wants=network-online.target
After=network-online.target time-sync.target

[Service]
# Started means that the ports are open, not that there is a quorum. systemd-notify reports it.
Type=notify
NotifyAccess=all
TimeoutStartSec=5min
User=rollcall
StateDirectory=rollcall rollcall-backups
StateDirectoryMode=0700
Environment=MALLOC_ARENA_MAX=1
ExecStart=/usr/bin/env rollcall server --config ${INSTALLED}/${CONFIG_FILE}
ExecReload=/usr/bin/env rollcall validate ${INSTALLED}/${CONFIG_FILE}
ExecReload=/bin/kill -HUP $MAINPID
Restart=on-failure
RestartSec=5
RestartPreventExitStatus=2 11 12 14
LimitNOFILE=65536
UMask=0077
ProtectSystem=strict
ReadWritePaths=-${INSTALLED}/live
CapabilityBoundingSet=
NoNewPrivileges=yes
LockPersonality=yes
PrivateDevices=yes
PrivateTmp=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHome=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
RemoveIPC=yes
# Netlink lists the host's addresses.
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
`;

export const INSTALL_SCRIPT = `#!/bin/sh
# Starts the node, now and at every boot. Copy this directory to ${INSTALLED}, and run this as root.
set -eu
cd ${INSTALLED}
id rollcall >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin rollcall
mkdir -p live
chown -hR root:rollcall .
chmod -R g+rX,go-w .
# The node may replace its certificate, for rollcall certs renew, but no other file.
for file in n[0-9]*.crt; do
  if [ -f "$file" ] && [ ! -L "$file" ]; then
    cp -pT --remove-destination "$file" "live/$file"
    ln -sf "live/$file" "$file"
  fi
done
chmod g+w live
# As the node's user, which must be able to run the program.
runuser -u rollcall -- rollcall validate ${CONFIG_FILE}
systemctl enable --now ${INSTALLED}/rollcall.service
`;

/** Shell commands that point the CLI at the cluster. `directory` is absolute. */
export function operatorSettings(directory: string, nodes: readonly PlannedNode[]): string {
  const certs = join(directory, CERTS_DIRECTORY);
  const { certificate, key } = certificatePaths(certs, OPERATOR);
  return Object.entries({
    ENDPOINTS: endpointsOf(nodes).join(','),
    TLS_CA: certificatePaths(certs, CA_NAME).certificate,
    TLS_CERT: certificate,
    TLS_KEY: key,
    TOKEN: join(directory, 'admin.token'),
  })
    .map(([name, value]) => `export ROLLCALL_${name}=${shellWord(value)}\n`)
    .join('');
}
