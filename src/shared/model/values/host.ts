// Validates instance hosts and normalizes typed or pasted input.
import { isIP, isIPv6 } from 'node:net';
import { domainToASCII } from 'node:url';
import { invalidCharacter } from './invalid-character.ts';

/** Longest DNS label (RFC 1035, section 2.3.4). */
const LABEL_BYTES = 63;
const HOST_BYTES = 253;
const HOST_RULE =
  'a host is an IP address or a name of lower-case letters, digits, hyphens, underscores and dots';

/**
 * Validates a host without normalizing it. Returns the problem and the expected format, without
 * echoing the input, or undefined if the host is valid.
 */
export function hostProblem(host: string): string | undefined {
  if (isIP(host) !== 0 && !host.includes('%')) return undefined;
  const error = addressProblem(host) ?? nameProblem(host);
  return error === undefined ? undefined : `${error}; ${HOST_RULE}`;
}

/** Detects URL parts and address notation, such as a scheme, brackets or a port. */
function addressProblem(host: string): string | undefined {
  if (host.includes('://')) return 'has a scheme';
  if (host.includes('%')) return 'has an IPv6 zone, which is not valid on other machines';
  if (/^\[.*\]$/.test(host)) return 'has brackets';
  if (/^(?:[^:]+|\[.*\]):\d+$/.test(host)) return 'has a port';
  if (/^[^/@:]+\/\S*$/.test(host)) return 'has a path or prefix length';
  return undefined;
}

function nameProblem(host: string): string | undefined {
  const bad = invalidCharacter(host, /[a-z0-9._-]/);
  if (bad !== undefined) return `has ${bad}`;
  if (host.endsWith('.')) return 'ends in a dot';
  const labels = host.split('.');
  for (const label of labels) {
    if (label === '') return 'has an empty label';
    if (label.startsWith('-') || label.endsWith('-'))
      return 'has a label that starts or ends with a hyphen';
    if (label.length > LABEL_BYTES)
      return `has a label of ${label.length} bytes, limit ${LABEL_BYTES}`;
  }
  return /^\d+$/.test(labels.at(-1) ?? '')
    ? 'ends in a numeric label but is not an IPv4 address (four numbers, 0 to 255, without leading zeros)'
    : undefined;
}

/** A normalized host: lower case, without surrounding whitespace, trailing dot or brackets. */
export type CleanHost =
  | { readonly kind: 'host'; readonly host: string }
  /** `problem` names the invalid part and suggests a fix. */
  | { readonly kind: 'invalid'; readonly problem: string };

export function cleanHost(text: string): CleanHost {
  const host = normalizeHost(text);
  if (host === '')
    return invalid('is empty: specify the IP address or host name that clients connect to');
  if (host.length > HOST_BYTES)
    return invalid(`has ${host.length} characters, limit ${HOST_BYTES}`);
  const error = hostProblem(host);
  if (error !== undefined) return invalid(`"${text}" ${withSuggestion(host, error)}`);
  if (isWildcardAddress(host)) {
    return invalid(`${text.trim()} is a wildcard address: use the address that clients connect to`);
  }
  return { kind: 'host', host };
}

const invalid = (problem: string): CleanHost => ({ kind: 'invalid', problem });

function normalizeHost(text: string): string {
  const host = text.trim().toLowerCase();
  const inner = /^\[(.*)\]$/.exec(host)?.[1];
  if (inner !== undefined && isIPv6(inner)) return inner;
  return /[^.]\.$/.test(host) ? host.slice(0, -1) : host;
}

function withSuggestion(host: string, error: string): string {
  const fixed = suggestedHost(host);
  if (fixed === undefined) return error;
  const port = fixed.port === '' ? '' : `, and ${fixed.port} as the port`;
  return `${error.split(';')[0]}: use ${fixed.host}${port}`;
}

/**
 * Extracts a valid host, if there is one, from a URL, a host:port pair or an internationalized
 * name.
 */
function suggestedHost(host: string): { readonly host: string; readonly port: string } | undefined {
  const authority = /^(?:[a-z][a-z0-9+.-]*:\/\/)?(?:[^/@]*@)?([^/?#]*)/.exec(host)?.[1] ?? '';
  const [, name = authority, port = ''] = /^([^:]*|\[.*\]):(\d+)$/.exec(authority) ?? [];
  const plain = normalizeHost(name);
  // Skip ASCII input: domainToASCII would turn any number into an IPv4 address.
  const fixed = /^[ -~]*$/.test(plain) ? plain : domainToASCII(plain);
  return fixed === '' || hostProblem(fixed) !== undefined || isWildcardAddress(fixed)
    ? undefined
    : { host: fixed, port };
}

/** True for a wildcard (unspecified) address. */
function isWildcardAddress(host: string): boolean {
  if (isIPv6(host)) return /^[0:.]*$/.test(host) || /^[0:]*ffff:(?:0\.0\.0\.0|0:0)$/.test(host);
  return host === '0.0.0.0';
}
