// The sentences that name the healthy instances that xDS or DNS clients do not receive.
import { MAX_XDS_INSTANCES, canonicalIp } from '../../shared/model/routing/endpoint.ts';
import { decodeEndpoint, type InstanceRecord } from '../registry/index.ts';

const MAX_NAMED = 5;

function isOmitted({ status, encoded }: InstanceRecord): boolean {
  if (status !== 'healthy') return false;
  const { host, port, ports } = decodeEndpoint(encoded);
  return (port === 0 && ports.size === 0) || canonicalIp(host) === undefined;
}

const hasHostName = ({ status, encoded }: InstanceRecord): boolean =>
  status === 'healthy' && canonicalIp(decodeEndpoint(encoded).host) === undefined;

function omissions(
  records: readonly InstanceRecord[],
  describe: (ids: readonly string[]) => string,
): string[] {
  const [xds, dns] = [isOmitted, hasHostName].map((test) => {
    const ids = records.filter(test).map(({ instanceId }) => instanceId);
    return ids.length > 0 ? describe(ids) : '';
  });
  return [
    xds ? `xDS clients do not receive ${xds}: they need an IP address and a port.` : '',
    dns
      ? `The A and AAAA records of the service's DNS name omit ${dns}: register an IP address instead of a host name, or query SRV.`
      : '',
  ];
}

/** Starts with a space unless it is empty. */
export const instanceClientNote = (record: InstanceRecord): string =>
  omissions([record], () => 'it')
    .map((note) => note && ` ${note}`)
    .join('');

const listed = (ids: readonly string[]): string =>
  `${ids.slice(0, MAX_NAMED).join(', ')}${ids.length > MAX_NAMED ? ' and others' : ''}`;

/** `records` is a sample of the service's `total` instances. */
export function clientNotes(records: readonly InstanceRecord[], total: number): string[] {
  return [
    ...omissions(records, listed),
    total > MAX_XDS_INSTANCES
      ? `xDS clients receive at most ${MAX_XDS_INSTANCES} healthy instances.`
      : '',
  ];
}
