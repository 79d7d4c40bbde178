// Decides whether an instance gets traffic, and why not. Every view shows this decision. Nodes
// store it in each record, so a change to `deriveCondition` requires a new command level.
import { STANDBY_KEY } from '../election/election.ts';
import { NODE_CHECK } from '../consul/stored-node.ts';

/** The categories that `top` and the console count, from best to worst. */
export const CATEGORIES = [
  'healthy',
  'standby',
  'zero_share',
  'starting',
  'draining',
  'maintenance',
  'failing',
] as const;
export type Category = (typeof CATEGORIES)[number];

/** `label` stands alone. `exclusion` follows a count, and is absent if the instance gets traffic. */
export const CONDITIONS = {
  healthy: { category: 'healthy', label: 'healthy', exclusion: undefined },
  warning: { category: 'healthy', label: 'warning', exclusion: undefined },
  no_port: { category: 'healthy', label: 'no port', exclusion: 'without a port' },
  zero_share: { category: 'zero_share', label: '0% of split', exclusion: 'at 0% of the split' },
  standby: { category: 'standby', label: 'standby', exclusion: 'on standby' },
  starting: { category: 'starting', label: 'starting', exclusion: 'starting' },
  draining: { category: 'draining', label: 'draining', exclusion: 'draining' },
  maintenance: { category: 'maintenance', label: 'maintenance', exclusion: 'in maintenance' },
  last_resort: { category: 'failing', label: 'last resort', exclusion: undefined },
  missed_heartbeats: { category: 'failing', label: 'failing', exclusion: 'without heartbeats' },
  crashed: { category: 'failing', label: 'crashed', exclusion: 'crashed' },
  failing: { category: 'failing', label: 'failing', exclusion: 'unhealthy' },
} as const satisfies Record<
  string,
  { category: Category; label: string; exclusion: string | undefined }
>;
export type Condition = keyof typeof CONDITIONS;

/**
 * The failing check that an instance has while its agent is in maintenance mode. Not a DNS label,
 * so no registered check can have this name.
 */
export const AGENT_MAINTENANCE = '_agent_maintenance';

interface Origin {
  readonly source: string;
  readonly agent: string;
  readonly details?: string;
}

export interface InstanceState {
  /** As clients see it, in lower case. */
  readonly status: string;
  readonly maintenance: boolean;
  /** Needed only while the instance is draining. */
  readonly origin: Origin | null | undefined;
  readonly checks: readonly {
    readonly name: string;
    readonly result?: { readonly status: string } | undefined;
  }[];
  readonly hasMissedTtl: boolean;
  readonly hasCrashed?: boolean;
  /** The instance is healthy, but a traffic split reports it as starting. */
  readonly hasZeroShare: boolean;
  /** The instance has failed, but a protected service reports it as healthy. */
  readonly isLastResort?: boolean;
}

/** Maintenance comes first, in each of its three stored forms, because it is deliberate. */
export function deriveCondition(state: InstanceState): Condition {
  const { status, checks } = state;
  if (state.maintenance || checks.at(-1)?.name === AGENT_MAINTENANCE) return 'maintenance';
  if (status === 'draining') return serviceMaintenanceOf(state.origin) ? 'maintenance' : status;
  if (status === 'starting') return state.hasZeroShare ? 'zero_share' : status;
  if (state.hasCrashed === true) return 'crashed';
  if (status !== 'healthy') return state.hasMissedTtl ? 'missed_heartbeats' : 'failing';
  if (state.isLastResort === true) return 'last_resort';
  return checks.some(({ result }) => result?.status === 'warning') ? 'warning' : status;
}

/**
 * Consul's service maintenance mode, which is in effect while the instance is draining. `id` is the
 * service's ID in Consul, unless the instance id implies it.
 */
export function serviceMaintenanceOf(
  origin: Origin | null | undefined,
): { readonly reason: string; readonly id: string | undefined } | undefined {
  if (origin?.source !== 'consul') return undefined;
  try {
    const { maintenance, id } = JSON.parse(origin.details ?? '') as Record<string, unknown>;
    if (typeof maintenance !== 'string') return undefined;
    return { reason: maintenance, id: typeof id === 'string' ? id : undefined };
  } catch {
    // Any client can write an origin, so the details may be malformed.
    return undefined;
  }
}

/** Only a client that asks for a named port can call an instance without a main port. */
export const withPort = (condition: Condition, port: number): Condition =>
  port === 0 && CONDITIONS[condition].category === 'healthy' ? 'no_port' : condition;

/** A rollcall.v1.Instance from either API. */
interface InstanceMessage {
  /** A status that this version does not know arrives as a number. */
  readonly status: string | number;
  readonly port: number;
  readonly maintenance: boolean;
  readonly condition?: string;
  readonly lifecycle?: string;
  readonly copy_of?: string;
  readonly registered_weight?: number;
  readonly origin?: Origin | null | undefined;
  readonly checks?: readonly unknown[];
  readonly metadata?: Readonly<Record<string, string>>;
}

const isCondition = (name: string): name is Condition => Object.hasOwn(CONDITIONS, name);

export function conditionOf(instance: InstanceMessage): Condition {
  const { condition = '', port, metadata = {} } = instance;
  if (condition === 'starting' && STANDBY_KEY in metadata) return 'standby';
  return withPort(isCondition(condition) ? condition : inferCondition(instance), port);
}

export const categoryOf = (instance: InstanceMessage): Category =>
  CONDITIONS[conditionOf(instance)].category;

export const conditionLabel = (instance: InstanceMessage): string =>
  CONDITIONS[conditionOf(instance)].label;

/** For a record that states no condition. Without checks, each status has one possible cause. */
function inferCondition(instance: InstanceMessage): Condition {
  const { origin, lifecycle = '', registered_weight: registeredWeight = 0 } = instance;
  const status = String(instance.status).toLowerCase();
  const isUnchecked = !instance.copy_of && !instance.checks?.length;
  const isAgentDown = isUnchecked && status === 'unhealthy' && Boolean(origin?.agent);
  return deriveCondition({
    status,
    maintenance: instance.maintenance || isAgentDown,
    origin,
    checks: [],
    hasMissedTtl: isUnchecked,
    hasZeroShare: isUnchecked && registeredWeight > 0 && /^serving$/i.test(lifecycle),
  });
}

/** The reported check that `rollcall agent` adds to its instances, and renews while it runs. */
export const LIVENESS_CHECK = 'rollcall-agent';

/** The check that the registry adds to a container whose address an engine has assigned. */
export const ADDRESS_CHECK = '_address';

const CHECK_TITLES = new Map([
  [ADDRESS_CHECK, 'container address'],
  [AGENT_MAINTENANCE, 'agent maintenance'],
  [NODE_CHECK, 'Consul node'],
]);

/** The name to display. The checks that the registry adds have internal names. */
export const checkTitle = (name: string): string => CHECK_TITLES.get(name) ?? name;

/** The output of a reported check whose TTL has passed without a report. */
export const TTL_EXPIRED = 'TTL expired';
