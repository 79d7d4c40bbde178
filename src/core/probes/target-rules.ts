// SSRF protection for active checks. A client that registers an instance chooses what the nodes
// connect to, so addresses that only the nodes should reach are denied. The rules apply to the
// resolved address.
import {
  type AddressRange,
  rangeMatcher,
  parseCidrs,
} from '../../shared/net/address/address-range.ts';

/**
 * Returns why the address is denied, or undefined if it is allowed. `loopback` is true if all
 * cluster members are on loopback addresses.
 */
export type TargetRules = (address: string, loopback: boolean) => string | undefined;

interface ReservedRange {
  readonly label: string;
  readonly ranges: readonly AddressRange[];
  readonly contains: (address: string) => boolean;
}

function reservedRange(label: string, texts: readonly string[]): ReservedRange {
  const ranges = parseCidrs(texts);
  return { label, ranges, contains: rangeMatcher(ranges) };
}

/** The unspecified address also reaches the local host. */
const LOOPBACK = reservedRange('a loopback address', ['127.0.0.0/8', '0.0.0.0/8', '::1', '::']);
/** The first match wins. */
const RESERVED: readonly ReservedRange[] = [
  LOOPBACK,
  reservedRange('a link-local address', ['169.254.0.0/16', 'fe80::/10']),
  // Cloud metadata services other than 169.254.169.254, which serve machine credentials: Alibaba,
  // Azure, Oracle, AWS, Google, Scaleway.
  reservedRange('a metadata address', [
    '100.100.100.200',
    '168.63.129.16',
    '192.0.0.192',
    'fd00:c1::a9fe:a9fe',
    'fd00:ec2::/32',
    'fd20:ce::254',
    'fd00:42::42',
  ]),
  reservedRange('not a unicast address', ['224.0.0.0/4', '240.0.0.0/4', 'ff00::/8']),
  // NAT64, Teredo, 6to4 and IPv4-compatible addresses can embed any of the above.
  reservedRange('an IPv4 address inside an IPv6 address', [
    '64:ff9b::/96',
    '64:ff9b:1::/48',
    '2001::/32',
    '2002::/16',
    '::/96',
  ]),
];

/**
 * `ranges` is the --check-targets allowlist. A reserved address is allowed only by an allowlist
 * entry that lies entirely inside the reserved range, so 0.0.0.0/0 does not allow cloud metadata
 * addresses.
 */
export function createTargetRules(ranges?: readonly AddressRange[]): TargetRules {
  const isListed = ranges && rangeMatcher(ranges);
  const exceptions = new Map(
    RESERVED.map((one) => [
      one,
      rangeMatcher((ranges ?? []).filter((range) => isWithin(range, one))),
    ]),
  );
  return (address, loopback) => {
    const reserved = RESERVED.find(({ contains }) => contains(address));
    if (isListed?.(address) === false) return `${address} is not in check_targets`;
    if (reserved === undefined || exceptions.get(reserved)?.(address) === true) return undefined;
    if (reserved === LOOPBACK && loopback && ranges === undefined) return undefined;
    return `${address} is ${reserved.label}, blocked unless check_targets allows it`;
  };
}

function isWithin({ address, bits }: AddressRange, { ranges }: ReservedRange): boolean {
  return ranges.some((outer) => bits >= outer.bits && rangeMatcher([outer])(address));
}
