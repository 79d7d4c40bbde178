// HTTP load balancing strategies to compare: the SDK's and common alternatives.
import { lookup } from 'node:dns/promises';
import { fixed, type PolicyName } from '../../../src/client/sdk.ts';

/** Makes one request. Rejects if it fails. */
export type SendRequest = () => Promise<unknown>;

async function readBody(response: Response): Promise<string> {
  const text = await response.text();
  if (!response.ok) throw new Error(`status ${response.status}`);
  return text;
}

const TIMEOUT_MS = 2000;
const signal = (): AbortSignal => AbortSignal.timeout(TIMEOUT_MS);

export function sdk(ports: readonly number[], policy: PolicyName): SendRequest {
  const client = fixed({ payment: ports.map((port) => `127.0.0.1:${port}`) });
  const payment = client.service('payment', { policy });
  return async () => readBody(await payment.fetch('/charge', { signal: signal() }));
}

export const fixedAddress = (port: number): SendRequest => {
  return async () => readBody(await fetch(`http://127.0.0.1:${port}/charge`, { signal: signal() }));
};

/** Resolves a name for each request and picks the instances round-robin. */
export function dnsRoundRobin(ports: readonly number[]): SendRequest {
  let next = 0;
  return async () => {
    const { address } = await lookup('localhost', { family: 4 });
    const url = `http://${address}:${ports[next++ % ports.length]}/charge`;
    return readBody(await fetch(url, { signal: signal() }));
  };
}

/** Node does not export the pools of its built-in undici. */
export async function balancedPool(ports: readonly number[]): Promise<SendRequest> {
  const { BalancedPool } = await import('undici');
  const pool = new BalancedPool(ports.map((port) => `http://127.0.0.1:${port}`));
  return async () => {
    const { statusCode, body } = await pool.request({
      path: '/charge',
      method: 'GET',
      signal: signal(),
    });
    await body.text();
    if (statusCode !== 200) throw new Error(`status ${statusCode}`);
  };
}
