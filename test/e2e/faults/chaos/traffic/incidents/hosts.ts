// The hosts of the nodes: network namespaces on a bridge, with packet filters. The services and
// their callers share the bridge's own host. For use inside the suite's private namespaces only.
import { assert } from '../../../../../../src/shared/lib/assert.ts';
import { run } from '../../../../../support/harness/environments/command.ts';
import { NoEffect } from '../../../../../support/harness/faults/fault.ts';
import { isIsolated } from '../../../../interop/tools/namespaces.ts';

export const CLIENT_HOST = '10.0.0.100';
/** The source of Unbound's queries: a second address of that host, in the same /31. */
export const RESOLVER_HOST = '10.0.0.101';
export const VOTERS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'] as const;
export const REPLICA = '10.0.0.4';
/** The voters of a second cluster. */
export const WEST = ['10.0.0.5', '10.0.0.6', '10.0.0.7'] as const;
export const PORTS = { client: 7400, peer: 7401, probes: 7403, dns: 7453, consul: 8500 } as const;

/** The command prefix that runs a program on a host. */
export const on = (host: string): readonly string[] => ['ip', 'netns', 'exec', host];

export async function createHosts(): Promise<void> {
  assert(isIsolated, 'the suite has its own namespaces');
  const hosts = [...VOTERS, REPLICA, ...WEST].map(
    (host, at) => `ip netns add ${host}
      ip link add host${at} master lan up type veth peer name eth0 netns ${host}
      ip -n ${host} address add ${host}/24 dev eth0
      ip -n ${host} link set eth0 up
      ip -n ${host} link set lo up`,
  );
  const bridge = `mount -t tmpfs tmpfs /run
    ip link add lan up type bridge
    ip address add ${CLIENT_HOST}/24 dev lan
    ip address add ${RESOLVER_HOST}/24 dev lan`;
  await run('sh', ['-ec', [bridge, ...hosts].join('\n')]);
}

const iptables = (host: string, args: string): Promise<string> =>
  run('ip', [...on(host).slice(1), 'iptables', '-w', ...args.split(' ')]);

/** Applies iptables rules on the hosts during `action`. Resolves with the packets they matched. */
export async function filtering(
  hosts: readonly string[],
  rules: readonly string[],
  action: () => Promise<unknown>,
): Promise<number> {
  for (const host of hosts) for (const rule of rules) await iptables(host, `-A ${rule}`);
  await action();
  let packets = 0;
  for (const host of hosts) {
    for (const [count] of (await iptables(host, '-nvxL')).matchAll(/^ *\d+/gm))
      packets += Number(count);
    await iptables(host, '-F');
  }
  return packets;
}

/** Drops packets without a response during `action`. A match is a chain and its conditions. */
export async function dropping(
  hosts: readonly string[],
  matches: readonly string[],
  action: () => Promise<unknown>,
): Promise<void> {
  const rules = matches.map((match) => `${match} -j DROP`);
  if ((await filtering(hosts, rules, action)) === 0) throw new NoEffect('no packet was dropped');
}

/** Matches of everything that callers and services send to a node. */
export const FROM_CLIENTS = {
  tcp: `INPUT -s ${CLIENT_HOST} -p tcp -m multiport --dports ${Object.values(PORTS).join()}`,
  udp: `INPUT -s ${CLIENT_HOST} -p udp`,
} as const;
