// The name that this process declares to the registry, for `rollcall callers`.
import { MAX_CLIENT_NAME_BYTES } from '../../../shared/model/callers/client-header.ts';
import { readEnv } from '../process.ts';

const VERSION = '0.8.0-dev';

/** The round trip through UTF-8 replaces lone surrogates, which cannot be percent-encoded. */
export const clientHeader = (name: string, software: string): string =>
  `${encodeURIComponent(Buffer.from(name).toString('utf8', 0, MAX_CLIENT_NAME_BYTES))}; ${software}/${VERSION}`;

const UNNAMED = clientHeader('', 'node');
let registered: string | undefined;

/** The first service that the process registers becomes its default name. */
export function noteRegistration(service: unknown): void {
  if (typeof service === 'string') registered ??= clientHeader(service, 'node');
}

export function sdkHeader(): () => string {
  const name = readEnv('CLIENT_NAME');
  const configured = name && clientHeader(name, 'node');
  return () => configured ?? registered ?? UNNAMED;
}
