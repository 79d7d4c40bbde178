// Loop detection by the CDN-Loop header (RFC 8586). Via would make nginx stop compressing. An entry
// names the service instead of the process, so that a loop through several proxies is found too.
import type { RouteName } from '../events.ts';
import type { Message } from './parser.ts';
import { type Rejection, rejection } from './rejection.ts';

/** A service may call itself, or be called back, with the headers that it received. */
const MAX_PASSES = 5;
export const LOOP_DETECTED = 508;

const pseudonymOf = ({ service, namespace }: RouteName): string =>
  `${service}.${namespace}.rollcall`;

/** One line with all entries, because a program that copies headers may keep only one line. */
export function loopLine({ fields }: Message, route: RouteName): string {
  const earlier = fields.get('cdn-loop');
  return `CDN-Loop: ${earlier === undefined ? '' : `${earlier}, `}${pseudonymOf(route)}\r\n`;
}

export function loopRejection({ fields }: Message, route: RouteName): Rejection | undefined {
  const entries = fields.get('cdn-loop');
  if (entries === undefined) return undefined;
  const own = pseudonymOf(route);
  if (entries.split(/[ \t,]+/).filter((word) => word === own).length < MAX_PASSES) return undefined;
  return rejection(
    LOOP_DETECTED,
    `request loop: the request has passed through ${route.service} ${MAX_PASSES} times: a service that forwards to the proxy must rewrite Host to name the next service`,
  );
}
