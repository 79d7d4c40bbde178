// A caller that keeps no list, as curl does. For each request it queries Unbound, which has the
// configuration of the DNS guide.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Address } from '../../../../../../src/shared/net/address/address.ts';
import { defined } from '../../../../../../src/shared/lib/assert.ts';
import { queryOverUdp } from '../../../../../support/dns-client.ts';
import { repositoryRoot } from '../../../../../support/repository-root.ts';
import { callInTurn, serviceQuery } from './address-lists.ts';
import { RESOLVER_HOST } from './hosts.ts';
import type { Workspace } from './workspace.ts';

const ADDRESS = { host: '127.0.0.1', port: 53 };
/** The default of glibc. */
const TIMEOUT_MS = 5000;
/** Only the addresses and files of the process. */
const PROCESS_SETTINGS = `server:
  interface: ${ADDRESS.host}
  outgoing-interface: ${RESOLVER_HOST}
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  log-servfail: yes
`;

async function query(type: 'SRV' | 'A') {
  const { rcode, answers = [] } = await queryOverUdp(ADDRESS, [serviceQuery(type)], TIMEOUT_MS);
  if (rcode !== 'NOERROR' && rcode !== 'NXDOMAIN') throw new Error(`${rcode} for ${type}`);
  return answers;
}

/**
 * The instances share a host, so SRV supplies their ports. Its targets are not resolved, because of
 * the defect of Unbound that the guide describes.
 */
async function resolve(): Promise<readonly Address[]> {
  const [hosts, ports] = await Promise.all([query('A'), query('SRV')]);
  const host = hosts.flatMap((one) => (one.type === 'A' ? [one.data] : []))[0];
  if (host === undefined) return [];
  return ports.flatMap((one) => (one.type === 'SRV' ? [{ host, port: one.data.port }] : []));
}

/** Returns a function that sends one request. */
export function startUnbound(workspace: Workspace): (signal: AbortSignal) => Promise<string> {
  const guide = readFileSync(join(repositoryRoot(), 'docs/guides/dns.md'), 'utf8');
  const settings = defined(/^server:\n[^`]+/m.exec(guide)?.[0], 'the guide configures Unbound');
  const file = workspace.write('unbound.conf', PROCESS_SETTINGS + settings);
  workspace.spawn('unbound', ['unbound', '-d', '-c', file]);
  let calls = 0;
  return async (signal) => callInTurn(await resolve(), calls++, signal);
}
