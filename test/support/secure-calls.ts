// Makes one call to a node's listener, with or without certificates, and returns the result.
import { request } from 'node:https';
import { systemRuntime } from '../../src/server/system-clock.ts';
import { RegistryClient } from '../../src/client/index.ts';
import type { TlsFiles } from '../../src/net/tls/tls-files.ts';

export const clientWith = (
  tls: TlsFiles | undefined,
  endpoint: string,
  timeoutMs = 1000,
): RegistryClient =>
  new RegistryClient({ endpoints: [endpoint], timeoutMs, runtime: systemRuntime, tls });

/** Returns 'in' on success, otherwise the error that the client has at the deadline. */
export async function callGrpc(
  tls: TlsFiles | undefined,
  endpoint: string,
  timeoutMs?: number,
): Promise<string> {
  const client = clientWith(tls, endpoint, timeoutMs);
  try {
    await client.listServices({});
    return 'in';
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  } finally {
    client.close();
  }
}

/** The status, or the error. */
export function getHttps(
  tls: TlsFiles,
  port: number,
  path = '/healthz',
  method = 'GET',
): Promise<string> {
  const { ca, keyPair } = tls.content;
  return new Promise((resolve) => {
    const outgoing = request(
      { host: '127.0.0.1', port, path, method, ca, ...keyPair, agent: false },
      (response) => {
        response.resume();
        response.on('end', () => resolve(String(response.statusCode)));
      },
    );
    outgoing.on('error', (error) => resolve(error.message));
    outgoing.end();
  });
}
