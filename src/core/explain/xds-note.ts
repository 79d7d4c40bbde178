// The sentences that name the healthy instances that xDS clients do not receive.
import { MAX_XDS_INSTANCES, canonicalIp } from '../../shared/model/endpoint.ts';
import { decodeEndpoint, type InstanceRecord } from '../registry/index.ts';

const MAX_NAMED = 5;

function isOmitted({ status, encoded }: InstanceRecord): boolean {
  if (status !== 'healthy') return false;
  const { host, port, ports } = decodeEndpoint(encoded);
  return (port === 0 && ports.size === 0) || canonicalIp(host) === undefined;
}

/** Starts with a space unless it is empty. */
export const xdsInstanceNote = (record: InstanceRecord): string =>
  isOmitted(record) ? ' xDS clients do not receive it: they need an IP address and a port.' : '';

/** `records` is a sample of the service's `total` instances. */
export function xdsServiceNotes(records: readonly InstanceRecord[], total: number): string[] {
  const ids = records.filter(isOmitted).map(({ instanceId }) => instanceId);
  const more = ids.length > MAX_NAMED ? ' and others' : '';
  const named = `${ids.slice(0, MAX_NAMED).join(', ')}${more}`;
  return [
    ids.length > 0
      ? `xDS clients do not receive ${named}: they need an IP address and a port.`
      : '',
    total > MAX_XDS_INSTANCES
      ? `xDS clients receive at most ${MAX_XDS_INSTANCES} healthy instances.`
      : '',
  ];
}
