// Decides whether a service definition has any effect. Clients delete one that has none.
import { hasSettings } from './call-policy.ts';

/** A definition as gRPC or HTTP returns it. They differ in the case of enums. */
interface Rules {
  readonly selector?: object | null;
  readonly ports?: readonly unknown[];
  readonly split?: readonly unknown[];
  readonly failover?: readonly string[];
  readonly call_policy?: object | null;
  readonly protect?: string | number;
  readonly last_resort_ms?: number;
}

export const hasProtection = ({ protect, last_resort_ms }: Rules): boolean =>
  /^(?:on|off)$/i.test(String(protect)) || Boolean(last_resort_ms);

export const hasRules = ({
  selector,
  ports = [],
  split = [],
  failover = [],
  call_policy,
  ...rest
}: Rules): boolean =>
  (selector ?? null) !== null ||
  ports.length + split.length + failover.length > 0 ||
  hasSettings(call_policy) ||
  hasProtection(rest);
