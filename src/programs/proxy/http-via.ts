// Loop detection by the Via header (RFC 9110, section 7.6.3). The entry names the service instead
// of the process, so that a loop through the proxies of several hosts is found too.
import type { RouteName } from './events.ts';
import type { Message } from './http-parser.ts';
import { type Rejection, rejection } from './http-rejection.ts';

/** A service may call itself, or be called back, with the headers that it received. */
const MAX_PASSES = 5;
export const LOOP_DETECTED = 508;

const pseudonymOf = ({ service, namespace }: RouteName): string =>
  `${service}.${namespace}.rollcall`;

/** One line with all entries, because a program that copies headers may keep only one line. */
export function viaLine({ fields, version }: Message, route: RouteName): string {
  const earlier = fields.get('via');
  return `Via: ${earlier === undefined ? '' : `${earlier}, `}${version} ${pseudonymOf(route)}\r\n`;
}

export function loopRejection({ fields }: Message, route: RouteName): Rejection | undefined {
  const entries = fields.get('via');
  if (entries === undefined) return undefined;
  const own = pseudonymOf(route);
  if (entries.split(/[ \t,]+/).filter((word) => word === own).length < MAX_PASSES) return undefined;
  return rejection(
    LOOP_DETECTED,
    `request loop: the request has passed through ${route.service} ${MAX_PASSES} times: a service that forwards to the proxy must rewrite Host to name the next service`,
  );
}
