// Detects definitions written for another registry, and explains how to submit them.
import { isRawMap, type RawMap, type RawValue } from './raw-value.ts';

/** Whether the document is a Consul agent's configuration file that defines services. */
export const isConsulFile = (document: RawValue): document is RawMap =>
  isRawMap(document) && [document['service'], document['services']].flat().some(isRawMap);

/** For text that could not be read as instances. */
export const hclError = (text: string): string | undefined =>
  /^[ \t]*"?(?:service|check)s?"?\s*(?:=\s*[[{]|\{)/m.test(text)
    ? 'is Consul HCL: use rollcall agent --config-dir with its directory, or a JSON file'
    : undefined;

/** Returns an error message, or undefined if the document is not in a known foreign format. */
export function foreignFormatError(document: RawValue): string | undefined {
  if (isConsulRequest(document)) {
    return 'is a Consul service definition: wrap it in {"service": …} for --file, or use service_name, host and port';
  }
  if (!isConsulFile(document)) return undefined;
  return 'is a Consul service definition: use service_name, host and port, or pass it to rollcall register --file as {"service": {…}}';
}

/** The body of Consul's agent/service/register. */
function isConsulRequest(document: RawValue): boolean {
  if (!isRawMap(document)) return false;
  const keys = new Set(Object.keys(document).map((key) => key.toLowerCase()));
  const isNative = keys.has('host') || keys.has('service_name');
  return keys.has('name') && (keys.has('id') || keys.has('address')) && !isNative;
}
