// Makes one call to a node's listener, with or without certificates, and returns the result.
import { request } from 'node:https';
import type { RegistryClient } from '../../src/client/index.ts';
import type { TlsFiles } from '../../src/shared/net/tls/tls-files.ts';
import { clientFor } from './client-for.ts';

export const clientWith = (
  tls: TlsFiles | undefined,
  endpoint: string,
  timeoutMs = 1000,
): RegistryClient & Disposable => clientFor([endpoint], { timeoutMs, tls });

/** Returns 'in' on success, otherwise the error that the client has at the deadline. */
export async function callGrpc(
  tls: TlsFiles | undefined,
  endpoint: string,
  timeoutMs?: number,
): Promise<string> {
  using client = clientWith(tls, endpoint, timeoutMs);
  try {
    await client.listServices({});
    return 'in';
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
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
