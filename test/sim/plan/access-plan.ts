// The access control part of a plan: the grants that an operator creates, changes and revokes, and
// the tenants' requests. Drawn from separate random generators.
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import { AUTHENTICATED } from '../../support/checkers/access-checker.ts';
import type { WriteAction } from '../../support/write-action.ts';

export const TENANT_SERVICES = ['orders', 'invoices'] as const;
type Right = 'read' | 'register' | 'deregister' | 'operate';

export interface Policy {
  /** The rules in CLI syntax. */
  readonly allow: readonly string[];
  /** The resulting permissions per service. */
  readonly may: readonly string[];
}

function policy(allow: string, ...may: readonly string[]): Policy {
  return { allow: allow.split(' '), may: [AUTHENTICATED, ...may] };
}
const rightsIn = (service: string, ...rights: readonly Right[]): readonly string[] =>
  rights.map((right) => `${right} ${service}`);
const allIn = (service: string): readonly string[] =>
  rightsIn(service, 'read', 'register', 'deregister', 'operate');

/** The services that have only copies. */
const READ_COPIES = ['read front', 'read edge'];

/** The services of incident-plan.ts and crash-plan.ts, which no tenant uses. */
const INCIDENT_SERVICES = ['web', 'db', 'batch', 'api'];

/** The permission to operate the cluster. */
export const OPERATE = 'operate *';

export const policies = {
  everything: policy(
    'all:*',
    ...allIn('orders'),
    ...allIn('invoices'),
    ...READ_COPIES,
    ...INCIDENT_SERVICES.flatMap(allIn),
    OPERATE,
  ),
  service: policy('all:default/orders', ...allIn('orders')),
  beginning: policy(
    'register,deregister:default/inv*',
    ...rightsIn('invoices', 'read', 'register', 'deregister'),
  ),
  reader: policy(
    'read:default/*',
    ...rightsIn('orders', 'read'),
    ...rightsIn('invoices', 'read'),
    ...READ_COPIES,
    ...INCIDENT_SERVICES.flatMap((service) => rightsIn(service, 'read')),
  ),
  mixed: policy(
    'read:default/invoices register:default/orders',
    ...rightsIn('invoices', 'read'),
    ...rightsIn('orders', 'read', 'register'),
  ),
  elsewhere: policy('all:other/*'),
} as const satisfies Record<string, Policy>;
export type PolicyName = keyof typeof policies;

/** Clients whose grants change. */
export const TENANTS = ['tenant1', 'tenant2'] as const;
/** A client that never has a token. */
export const NO_TOKEN_CLIENT = 'stranger';

/** Instance ids reserved for tenants, each with a fixed service. */
const OWN = { g1: 'orders', g2: 'invoices', g3: 'orders', g4: 'invoices' } as const;
type OwnId = keyof typeof OWN;
const OWN_IDS = Object.keys(OWN) as readonly OwnId[];

export const serviceOf = (instanceId: string): string | undefined =>
  (OWN as Readonly<Record<string, string>>)[instanceId];

export type AccessAction =
  /** Issues tokens to the other clients, then enables access control. */
  | { readonly kind: 'close' }
  | { readonly kind: 'grant'; readonly tenant: string; readonly policy: PolicyName }
  | { readonly kind: 'revoke'; readonly tenant: string }
  | { readonly kind: 'try'; readonly write: WriteAction }
  /** A heartbeat for a permanent instance. */
  | { readonly kind: 'beat'; readonly service: string }
  /** Requests a membership change that is a no-op if permitted. */
  | { readonly kind: 'admit' }
  | { readonly kind: 'look'; readonly consistency: 'linearizable' | 'stale' }
  | { readonly kind: 'follow'; readonly slowMs: number };

const LONG_TTL_MS = 3_600_000;
const ENABLE_MS = 420;
const CHANGE_EVERY_MS = 350;
const CALL_EVERY_MS = 60;

const pick = <T>(random: Random, choices: readonly T[]): T =>
  choices[random.integer(0, choices.length)] as T;

export type DrawnAccess = readonly [atMs: number, client: string, does: AccessAction];

export function drawAccess(seed: number, chaosMs: number): readonly DrawnAccess[] {
  const operator = seededRandom(seed ^ 0x428a2f98);
  const drawn: DrawnAccess[] = [[ENABLE_MS, 'keys', { kind: 'close' }]];
  const names = Object.keys(policies) as readonly PolicyName[];
  for (let atMs = 2 * ENABLE_MS; atMs < chaosMs; atMs += CHANGE_EVERY_MS * 2 * operator.next()) {
    const tenant = pick(operator, TENANTS);
    const does: AccessAction =
      operator.next() < 0.25
        ? { kind: 'revoke', tenant }
        : { kind: 'grant', tenant, policy: pick(operator, names) };
    drawn.push([atMs, 'keys', does]);
  }
  const random = seededRandom(seed ^ 0x71374491);
  for (const tenant of TENANTS) {
    drawn.push([2 * ENABLE_MS, tenant, { kind: 'follow', slowMs: pick(random, [0, 0, 200]) }]);
  }
  for (let atMs = 3 * ENABLE_MS; atMs < chaosMs; atMs += CALL_EVERY_MS * 2 * random.next()) {
    drawn.push([atMs, pick(random, [...TENANTS, ...TENANTS, NO_TOKEN_CLIENT]), drawCall(random)]);
  }
  return drawn;
}

function drawCall(random: Random): AccessAction {
  const kind = pick(random, [
    'try',
    'try',
    'try',
    'beat',
    'beat',
    'look',
    'look',
    'admit',
  ] as const);
  if (kind === 'admit') return { kind };
  if (kind === 'beat') return { kind, service: pick(random, TENANT_SERVICES) };
  if (kind === 'look') {
    return { kind, consistency: pick(random, ['linearizable', 'linearizable', 'stale']) };
  }
  return { kind, write: drawWrite(random) };
}

function drawWrite(random: Random): WriteAction {
  const id = pick(random, OWN_IDS);
  const common = { generation: 'any', retries: random.next() < 0.5 } as const;
  switch (pick(random, ['register', 'register', 'deregister', 'setStatus'] as const)) {
    case 'register':
      return { kind: 'register', ids: [id], service: OWN[id], ttlMs: LONG_TTL_MS, ...common };
    case 'deregister':
      return { kind: 'deregister', id, ...common };
    case 'setStatus': {
      const maintains = random.next() < 0.5;
      const isOn = random.next() < 0.5;
      return {
        kind: 'setStatus',
        id,
        lifecycle: maintains ? undefined : isOn ? 'draining' : 'serving',
        maintenance: maintains ? isOn : undefined,
        ...common,
      };
    }
  }
}
