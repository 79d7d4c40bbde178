// Formats the rules of a service definition, given in the shape that the API returns. Shared by the
// CLI, the console, Explain and History.
import { type CallPolicy, DEFAULT_EJECTION_MS } from './call-policy.ts';
import { plural } from '../../text/plural.ts';

export interface SelectorFields {
  readonly services: readonly string[];
  readonly tags: readonly string[];
  readonly metadata: Readonly<Record<string, string>>;
  readonly version: string;
  readonly zone: string;
  readonly region: string;
}

export interface PortMapFields {
  readonly name: string;
  readonly port: number;
  readonly target_port: number;
  readonly target_name: string;
}

export interface SubsetFields {
  readonly selector: SelectorFields | null;
  readonly percent: number;
}

/** For example `app=payment and version v2 from cart or shop`. '' without a selector. */
export function selectorText(selector: SelectorFields | null): string {
  if (selector === null) return '';
  const { metadata, tags, services } = selector;
  const conditions = [
    ...Object.entries(metadata).map(([key, value]) => `${key}=${value}`),
    ...tags.map((tag) => `tag ${tag}`),
    ...(['version', 'zone', 'region'] as const).flatMap((field) =>
      selector[field] === '' ? [] : `${field} ${selector[field]}`,
    ),
  ].join(' and ');
  return services.length === 0 ? conditions : `${conditions} from ${services.join(' or ')}`.trim();
}

/** In the syntax of --port, for example `http=80:8080`. */
export function portText({ name, port, target_port, target_name }: PortMapFields): string {
  const target = target_name || target_port;
  return `${name && `${name}=`}${port}${target ? `:${target}` : ''}`;
}

interface Share {
  /** The subset's selector, or `others`. */
  readonly subset: string;
  readonly percent: number;
  /** For example `2 healthy`. */
  readonly state: string;
}

/**
 * The subsets, followed by the other members if they have a share or get traffic. `healthy` is the
 * status's `split_healthy`, which never counts the members of a subset with 0%.
 */
export function splitShares(
  split: readonly SubsetFields[],
  healthy: readonly number[],
): readonly Share[] {
  if (split.length === 0) return [];
  const shares = split.map(({ selector, percent }, index) => ({
    subset: selectorText(selector),
    percent,
    state: percent === 0 ? 'out of rotation' : `${healthy[index] ?? 0} healthy`,
  }));
  const rest = split.reduce((left, { percent }) => left - percent, 100);
  const others = healthy[split.length] ?? 0;
  if (rest === 0 && others === 0) return shares;
  return [...shares, { subset: 'others', percent: rest, state: `${others} healthy` }];
}

const exactDuration = (ms: number): string => (ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`);

/** For example `grpc, timeout 2s, at most 3 attempts`. '' if the policy sets nothing. */
export const policyText = ({
  protocol,
  timeoutMs,
  maxAttempts,
  ejectionFailures,
  ejectionMs,
}: CallPolicy): string =>
  [
    protocol,
    timeoutMs && `timeout ${exactDuration(timeoutMs)}`,
    maxAttempts && `at most ${plural(maxAttempts, 'attempt')}`,
    ejectionFailures &&
      `ejection for ${exactDuration(ejectionMs || DEFAULT_EJECTION_MS)} after ${plural(ejectionFailures, 'failure')}`,
  ]
    .filter(Boolean)
    .join(', ');
