// Finds what a Consul datacenter uses that cannot be migrated to Rollcall, for `--dry-run`.
import { isIP } from 'node:net';
import { ClientError } from '../../../client/index.ts';
import { plainHost } from '../format/check-probe.ts';
import {
  NODE_MAINTENANCE_ID,
  SERF_CHECK_ID,
  serviceLabel,
} from '../../../shared/model/consul/names.ts';
import { plural } from '../../../shared/text/plural.ts';
import { hostProblem } from '../../../shared/model/values/host.ts';
import { type Catalog, FILTERED } from './catalog.ts';
import { isFromRollcall, MAX_CHECKS } from './copy.ts';
import type { ConsulClient } from './http-client.ts';
import { type CatalogCheck, type CatalogInstance, list, parseTexts } from './responses.ts';

export interface Finding {
  readonly kind:
    | 'unsupported-check'
    | 'unknown-check'
    | 'no-checks'
    | 'name-collision'
    | 'mesh'
    | 'rejected'
    | 'permission'
    | 'filtered'
    | 'node'
    | 'node-check'
    | 'host-name'
    | 'tag-override'
    | 'kv'
    | 'sessions'
    | 'prepared-queries'
    | 'datacenters'
    | 'unreadable';
  readonly subject: string;
  /** The problem and its remedy. */
  readonly problem: string;
}

export const FINDINGS_SCOPE =
  "Only check types were inspected, because Consul's catalog does not show check definitions: " +
  'make sure that every Rollcall member can reach the checked ports. Consul omits what the token ' +
  'may not read: listing KV keys, sessions and prepared queries needs read on key_prefix "", ' +
  'session_prefix "" and query_prefix "".';

const SUPPORTED_CHECKS = new Set(['http', 'tcp', 'grpc', 'ttl']);
const MAX_NAMES_SHOWN = 10;
const UPSTREAM = 'keep Consul running and set --consul-upstream';
const SESSIONS =
  "through --consul-upstream, a lock is released only by its session's TTL, not by the failure of " +
  "its holder's host or checks: give each session a TTL, or keep its application on a Consul agent";
const QUERIES =
  'they read only the catalog of Consul, even through --consul-upstream, so they are empty after ' +
  '--remove, and NAME.query.consul does not resolve: replace them with service lookups first';

function namesText(names: readonly string[]): string {
  const rest = names.length - MAX_NAMES_SHOWN;
  return names.slice(0, MAX_NAMES_SHOWN).join(', ') + (rest > 0 ? ` and ${rest} more` : '');
}

/** Rejects with a ClientError if Consul is unavailable. */
export async function findObstacles(
  consul: ConsulClient,
  catalog: Catalog,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const instances = [...catalog.services.values()]
    .flat()
    .filter(({ node }) => !isFromRollcall(node));
  const findings = [
    ...instances.flatMap(instanceFindings),
    ...collisions(instances),
    ...catalog.nodeChecks.filter((check) => !isBuiltIn(check)).map(nodeCheckFinding),
    ...(await featureFindings(consul, signal)),
  ];
  if (catalog.filtered.size > 0)
    findings.push({ kind: 'filtered', subject: 'the catalog', problem: FILTERED });
  // The instances of a service can have the same finding.
  const distinct = new Map(findings.map((one) => [`${one.kind} ${one.subject}`, one]));
  return [...distinct].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, finding]) => finding);
}

const isBuiltIn = ({ id }: CatalogCheck): boolean =>
  id === SERF_CHECK_ID || id === NODE_MAINTENANCE_ID || id.startsWith('_service_maintenance:');

function instanceFindings(instance: CatalogInstance): readonly Finding[] {
  const { node, service, kind, isMeshNative } = instance;
  const subject = `${service.id} on ${node.name}`;
  const mesh = (role: string): Finding => ({
    kind: 'mesh',
    subject,
    problem: `${role}; the service mesh is not supported: keep it in Consul`,
  });
  if (kind !== '') return [mesh(`a ${kind}, which is not copied`)];
  const checks = instance.checks.filter((check) => check.serviceId !== '' && !isBuiltIn(check));
  const findings = checks.flatMap(checkFindings);
  const host = plainHost(service.address || node.address);
  if (isIP(host) === 0 && hostProblem(host) === undefined && !host.endsWith('.consul')) {
    const problem = 'DNS returns a CNAME record without an address: set --consul-recursors';
    findings.push({ kind: 'host-name', subject: `${service.name} at ${host}`, problem });
  }
  if (service.tagOverride) {
    const problem =
      'each registration resets its tags: move the tool that sets them at the same time';
    findings.push({ kind: 'tag-override', subject, problem });
  }
  if (isMeshNative) findings.push(mesh('a Connect-native service'));
  const own = checks.length;
  if (own === 0) {
    const problem =
      'a failure is noticed only if the cluster can connect to its TCP port: add a check';
    findings.push({ kind: 'no-checks', subject, problem });
  } else if (own > MAX_CHECKS) {
    const problem = `${own} checks, and a copy keeps the ${MAX_CHECKS} worst: raise the limit on checks before it moves`;
    findings.push({ kind: 'unsupported-check', subject, problem });
  }
  return findings;
}

const nodeCheckFinding = ({ id, node }: CatalogCheck): Finding => ({
  kind: 'node-check',
  subject: `${id} on ${node}`,
  problem: 'it applies only to copies: register it with Rollcall when the host moves',
});

function checkFindings({ id, node, type }: CatalogCheck): Finding[] {
  const subject = `${id} on ${node}`;
  if (type === '') {
    const problem = 'no Type, as from catalog/register or an old agent: review its definition';
    return [{ kind: 'unknown-check', subject, problem }];
  }
  const problem =
    type === 'script' || type === 'docker'
      ? `${type} checks are not run by the cluster: use rollcall agent on the host`
      : `${type} checks are not supported: use an HTTP, TCP, GRPC or TTL check`;
  return SUPPORTED_CHECKS.has(type) ? [] : [{ kind: 'unsupported-check', subject, problem }];
}

function collisions(instances: readonly CatalogInstance[]): readonly Finding[] {
  const spellings = new Map<string, string[]>();
  for (const name of new Set(instances.map(({ service }) => service.name.toLowerCase()))) {
    const label = serviceLabel(name);
    spellings.set(label, [...(spellings.get(label) ?? []), name]);
  }
  return [...spellings]
    .filter(([, names]) => names.length > 1)
    .map(([label, names]) => ({
      kind: 'name-collision',
      subject: namesText(names.toSorted()),
      problem: `these names map to ${label}, and only one is copied: rename the others`,
    }));
}

async function featureFindings(consul: ConsulClient, signal: AbortSignal): Promise<Finding[]> {
  const findings: Finding[] = [];
  const read = async <T>(path: string, parse: (json: unknown) => readonly T[]) => {
    try {
      return (await consul.get(path, parse, signal)).items;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // An empty KV store responds with 404.
      if (error.status === 'NOT_FOUND') return [];
      if (error.fate !== 'final') throw error;
      findings.push({ kind: 'unreadable', subject: `/v1/${path}`, problem: error.message });
      return [];
    }
  };
  const keys = await read('kv/?keys', parseTexts);
  if (keys.length > 0) {
    const problem = `${plural(keys.length, 'key')}; Rollcall has no KV store, and reads would find no key: ${UPSTREAM} before any client moves`;
    findings.push({ kind: 'kv', subject: namesText(keys), problem });
  }
  for (const [kind, path, problem] of [
    ['sessions', 'session/list', SESSIONS],
    ['prepared-queries', 'query', QUERIES],
  ] as const) {
    const { length } = await read(path, list);
    if (length > 0) findings.push({ kind, subject: `${length} in /v1/${path}`, problem });
  }
  const datacenters = await read('catalog/datacenters', parseTexts);
  if (datacenters.length > 1) {
    const problem = "only the agent's own is copied, and lookups in the others will fail";
    findings.push({ kind: 'datacenters', subject: namesText(datacenters), problem });
  }
  return findings;
}
