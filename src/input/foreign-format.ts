// Detects definitions written for another registry, and suggests the Rollcall equivalent.
import { translateChecks } from './consul-checks.ts';
import { isRawMap, type RawValue, type RawMap } from './raw-value.ts';

/** Returns an error message, or undefined if the document is not in a known foreign format. */
export function foreignFormatError(document: RawValue): string | undefined {
  // HCL has no colons, so YAML parses it as a single string.
  if (typeof document === 'string' && /^services?\s*\{/.test(document)) {
    return 'is Consul HCL: use YAML or JSON with service_name, host and port';
  }
  if (!isRawMap(document)) return undefined;
  const services = servicesIn(document).map(translateService);
  if (services.length === 0) return undefined;
  const instances = services.map(({ instance }) => instance);
  const rest = services.some(({ isPartial }) => isPartial)
    ? '; replace its other checks with heartbeats (--keep)'
    : '';
  const text = JSON.stringify(instances.length === 1 ? instances[0] : instances);
  return `is a Consul service definition: use ${text}${rest}`;
}

/** Supports Consul's configuration file and HTTP API formats. */
function servicesIn(document: RawMap): readonly RawMap[] {
  const listed = [document['service'] ?? document['services'] ?? []].flat().filter(isRawMap);
  if (listed.length > 0) return listed;
  const { name, id, address, host, service_name: serviceName } = lowerKeys(document);
  const isApiFormat = name !== undefined && (id ?? address) !== undefined;
  return isApiFormat && host === undefined && serviceName === undefined ? [document] : [];
}

function translateService(service: RawMap): {
  readonly instance: object;
  readonly isPartial: boolean;
} {
  const { name, id, address, port, tags, meta, weights, check, checks } = lowerKeys(service);
  const endpoint = {
    host: typeof address === 'string' ? address : 'HOST',
    port: typeof port === 'string' && /^\d+$/.test(port) ? Number(port) : 0,
  };
  const { fields, isPartial } = translateChecks([check ?? [], checks ?? []].flat(), endpoint);
  const weight = isRawMap(weights) ? lowerKeys(weights)['passing'] : undefined;
  const instance = {
    service_name: name ?? 'NAME',
    ...(id === undefined ? {} : { instance_id: id }),
    host: address ?? 'HOST',
    port: endpoint.port === 0 ? 'PORT' : endpoint.port,
    ...(tags === undefined ? {} : { tags }),
    ...(meta === undefined ? {} : { metadata: meta }),
    ...(weight === undefined ? {} : { weight: Number(weight) }),
    ...fields,
  };
  return { instance, isPartial };
}

const lowerKeys = (map: RawMap): Readonly<Record<string, RawValue | undefined>> =>
  Object.fromEntries(Object.entries(map).map(([key, value]) => [key.toLowerCase(), value]));
