// Decides how much of a failing response leaves the prober. A withheld body is replaced by the
// reason, so it never reaches the log, and every client shows the remedy.
import { StringDecoder } from 'node:string_decoder';
import {
  type AddressRange,
  parseAddressRange,
  rangeMatcher,
} from '../../shared/net/address/address-range.ts';
import type { Probe } from '../ports/prober.ts';

export interface BodySettings {
  /** The limit `failure_body_bytes`. Default: only that of each check. */
  readonly failureBodyBytes?: number;
  /** The addresses whose failing responses every check may keep. */
  readonly failureBodyTargets?: readonly AddressRange[] | undefined;
}

/** Returns the text to record. `address` is the IP address that has responded. */
type BodyRules = (body: string, address: string, probe: Probe) => string;

export const wholeCharacters = (bytes: Buffer): string => new StringDecoder().write(bytes);

export function createBodyRules({
  failureBodyBytes,
  failureBodyTargets = [],
}: BodySettings): BodyRules {
  const isListed = rangeMatcher(failureBodyTargets);
  return (body, address, { registeredFrom }) => {
    if (failureBodyBytes === 0) return "[withheld: the nodes' limit failure_body_bytes is 0]";
    if (registeredFrom === undefined || isListed(address) || isSame(registeredFrom, address))
      return wholeCharacters(Buffer.from(body).subarray(0, failureBodyBytes));
    return `[withheld: not registered from ${address}: deregister and register from there, or add it to the nodes' failure_body_targets]`;
  };
}

function isSame(one: string, other: string): boolean {
  const range = parseAddressRange(one);
  return range !== undefined && rangeMatcher([range])(other);
}
