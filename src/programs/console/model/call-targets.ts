// The names and addresses by which clients call a service.

/** The fields of a /v1/services entry that describe its virtual address. */
export interface ServiceSummary {
  readonly service_name: string;
  /** '' if the service has none. */
  readonly virtual_address: string;
  readonly virtual_port: number;
}

const isHostName = (host: string): boolean => !/^[\d.]+$|:/.test(host);

/** A warning if some of the instances' hosts are names; otherwise ''. */
export function hostNameWarning(hosts: readonly string[]): string {
  const { length } = hosts.filter(isHostName);
  if (length === 0) return '';
  return `A and AAAA records and xDS omit the instances that have a host name (${length} of ${hosts.length}). Register IP addresses, or use SRV records, the proxy or an SDK.`;
}

/** `dnsZone` is empty if the node serves no DNS. Targets that do not exist are left out. */
export function callTargets(
  namespace: string,
  name: string,
  dnsZone: string | undefined,
  summary: ServiceSummary | undefined,
): readonly (readonly [label: string, target: string])[] {
  const isDefault = namespace === 'default';
  const { virtual_address: address, virtual_port: port } = summary ?? {};
  const client = isDefault ? 'rollcall' : `rollcall({ namespace: '${namespace}' })`;
  const targets = [
    ['DNS name', dnsZone ? `${name}.${namespace}.svc.${dnsZone}` : ''],
    ['Virtual address', address ? `${address}${port ? `:${port}` : ''}` : ''],
    ['Node SDK', `${client}.service('${name}')`],
    ['xDS target', `xds:///${name}${isDefault ? '' : `.${namespace}`}`],
  ] as const;
  return targets.filter(([, target]) => target !== '');
}
