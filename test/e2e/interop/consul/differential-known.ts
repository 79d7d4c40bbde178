// The table of known differences from Consul. docs/reference/consul-api.md lists the same names.
import { isDeepStrictEqual as isEqual } from 'node:util';
import { nodeUuid } from '../../../../src/shared/model/consul/names.ts';
import { at, type Difference, identityOf, isObject } from './differential-http.ts';

/** What the suite knows about the state when it finds a difference. */
interface Context {
  /** The nodes for which Consul lists no service other than `consul`. */
  readonly emptyNodes: ReadonlySet<string>;
  /** Consul's responses to catalog/node. */
  readonly nodes: readonly unknown[];
  /** Rollcall's checks before the last write, by `identityOf`. */
  readonly earlierChecks: ReadonlyMap<string, unknown>;
}

type Matcher = (difference: Difference, context: Context) => boolean;

const statuses = ({ path, consul, rollcall }: Difference): string =>
  path === 'status' ? `${String(consul)} ${String(rollcall)}` : '';

/** Matches only the fixed cases that name the entry, and only with these statuses. */
const shown =
  (name: string, ...pairs: readonly string[]): Matcher =>
  (difference) =>
    difference.request.shows === name && pairs.includes(statuses(difference));

const nodeOf = (item: unknown): unknown => at(item, 'Node', 'Node') ?? at(item, 'Node');

/** For a difference in the index, what the write did to the watched list in Rollcall. */
const hasEffect = (
  { path, parents }: Difference,
  effect: 'hasChanged' | 'isAbsent' | 'isScopeChanged',
): boolean => path === 'index' && at(parents[1], effect) === true;

const isZero = (value: unknown): boolean =>
  isObject(value) ? Object.values(value).every(isZero) : !value || value === '0s';

export const KNOWN_DIFFERENCES = {
  'stricter-validation': shown('stricter-validation', '200 400'),
  'lenient-input': shown('lenient-input', '400 200'),
  'lenient-filter': shown('lenient-filter', '500 200'),
  'unsupported-registration': shown('unsupported-registration', '200 400'),
  'unsupported-route': shown('unsupported-route', '200 501'),
  'invalid-request-status': shown('invalid-request-status', '500 400', '404 400'),
  'unknown-id-status': (difference) =>
    statuses(difference) === '500 404' &&
    /^(?:agent\/check\/(?:pass|warn|fail|update|register)|catalog\/register)/.test(
      difference.request.path,
    ),
  'allow-header': ({ path, consul, rollcall }) =>
    path === 'headers.allow' && consul === `OPTIONS,${String(rollcall).replace(', HEAD', '')}`,
  'consistency-header': ({ request, path, consul }) =>
    path === 'headers.x-consul-effective-consistency' &&
    consul === undefined &&
    request.path.startsWith('kv/'),
  'omitted-fields': ({ path, consul, rollcall }) =>
    rollcall === undefined
      ? /\.(?:Definition|(?:Service)?(?:Proxy|Connect))$/.test(path) && isZero(consul)
      : path === 'body.ContentHash',
  'agent-node-fields': ({ path, rollcall }) =>
    rollcall === undefined &&
    /(?:(?:Node|\[\])\.TaggedAddresses\.[lw]an_ipv4|Meta\.consul-network-segment)$/.test(path),
  'agent-self': ({ request, path, rollcall }) =>
    request.path === 'agent/self' &&
    (rollcall === undefined
      ? /^body\.(?:DebugConfig\.|Coord|Stats|Member\.Tags\.)/.test(path)
      : /^body\.(?:(?:Debug)?Config\.(?:Server|Version|Revision|PrimaryDatacenter|ConnectEnabled|GRPCTLSPort|DNSPort|DNSAddrs.*)|Member\.(?:Port|Tags\.(?:role|build)))$/.test(
          path,
        )),
  'agent-health-order': ({ request, path, consul, rollcall }) =>
    request.path.startsWith('agent/health/') &&
    (path.endsWith('(order)') ||
      (request.path.includes('/name/') &&
        path === 'body' &&
        consul === 'critical' &&
        rollcall === 'maintenance')),
  'agent-health-type': ({ request, path, consul }) =>
    request.path.startsWith('agent/health/') && path.endsWith('Checks.[].Type') && consul === '',
  'member-node': ({ path, consul, rollcall }) =>
    path === 'body.[]'
      ? nodeOf(rollcall) === 'n1'
      : at(consul, 'Service') === 'consul' && rollcall === undefined,
  'empty-node': ({ path, consul, rollcall, parents }, { emptyNodes }) =>
    (path === 'body.[]' && rollcall === undefined && emptyNodes.has(String(nodeOf(consul)))) ||
    (/^body(?:\.Node|\.Services)?$/.test(path) &&
      rollcall === null &&
      emptyNodes.has(String(nodeOf(path === 'body' ? consul : parents[0])))),
  'derived-node-id': ({ path, consul, rollcall, parents }) =>
    path.endsWith('.ID') && consul === '' && rollcall === nodeUuid(String(at(parents[1], 'Node'))),
  'empty-tag': ({ request, consul, rollcall }) =>
    request.path.startsWith('catalog/services') &&
    Array.isArray(consul) &&
    consul.includes('') &&
    isEqual(
      consul.filter((tag) => tag !== ''),
      rollcall,
    ),
  'current-service-tags': ({ path, rollcall, parents: [check] }, { nodes }) => {
    const node = nodes.find((one) => nodeOf(one) === nodeOf(check));
    return (
      path.endsWith('.ServiceTags') &&
      isEqual(rollcall, at(node, 'Services', String(at(check, 'ServiceID')), 'Tags') ?? []) &&
      at(check, 'CheckID') !== undefined
    );
  },
  'missing-key-matches': ({ request, path, rollcall }) =>
    request.shows === 'missing-key-matches' && path === 'body.[]' && rollcall === undefined,
  'services-filter': ({ request, path, consul, rollcall }) =>
    /^catalog\/services\?.*filter=/.test(request.path) &&
    path.startsWith('body.') &&
    Array.isArray(consul) &&
    (rollcall === undefined ||
      (Array.isArray(rollcall) && rollcall.every((tag) => consul.includes(tag)))),
  'absent-service-index': (difference) =>
    hasEffect(difference, 'isAbsent') && difference.rollcall === 'advanced, blocked',
  'index-scope': (difference) =>
    hasEffect(difference, 'isScopeChanged') &&
    String(difference.consul).endsWith('blocked') &&
    difference.rollcall === 'advanced, woke',
  'monotonic-index': ({ path, consul, rollcall }) =>
    path === 'index' && consul === 'index went backwards' && rollcall === 'advanced, woke',
  'passing-order': ({ request, path }) =>
    path === 'body.(order)' && /^health\/service\/.*[?&]passing(?!=false)/.test(request.path),
  'definition-index': (difference) =>
    difference.path === 'index' &&
    difference.rollcall === 'advanced, woke' &&
    !hasEffect(difference, 'hasChanged') &&
    difference.request.isRepeat !== true &&
    /"(?:TTL|Interval)"/i.test(JSON.stringify(difference.request.body ?? '')),
  'unchanged-write-index': (difference) =>
    difference.path === 'index' &&
    difference.rollcall === 'kept, blocked' &&
    !hasEffect(difference, 'hasChanged'),
  'probe-output': ({ path, parents }) =>
    path.endsWith('.Output') && /^(?:tcp|status|redirect)$/.test(String(at(parents[1], 'Notes'))),
  'unchanged-status-output': ({ path, parents: [, check] }, { earlierChecks }) => {
    const earlier = earlierChecks.get(identityOf(check));
    const isKept = ['Status', 'Output'].every((key) => at(earlier, key) === at(check, key));
    return path.endsWith('.Output') && at(check, 'Type') === 'ttl' && isKept;
  },
  'default-reason': ({ path, consul, rollcall }) =>
    path.endsWith('.Notes') &&
    String(consul).includes('no reason was provided') &&
    rollcall === 'Maintenance mode was enabled without a reason.',
  'empty-values': ({ consul, rollcall }) =>
    consul === null &&
    (isObject(rollcall) || Array.isArray(rollcall)) &&
    Object.keys(rollcall).length === 0,
} satisfies Readonly<Record<string, Matcher>>;

export type KnownName = keyof typeof KNOWN_DIFFERENCES;

export const KNOWN_NAMES = Object.keys(KNOWN_DIFFERENCES) as readonly KnownName[];
