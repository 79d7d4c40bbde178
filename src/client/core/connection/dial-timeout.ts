// The connect timeout that grpc-js lacks. Its one attempt would wait for the kernel's next SYN, up
// to a minute after an outage that dropped packets, or for ever for a handshake
// (docs/design/clients.md).
import type { DialResult } from './addresses.ts';
import type { ClientRuntime } from '../runtime.ts';

/** gRPC's default. It allows for a slow name server, and for a node that a whole fleet dials. */
const CONNECT_TIMEOUT_MS = 20_000;
const PAUSE_MS = 1000;

/**
 * Resolves with true when a channel that is connecting should be replaced: at the timeout, or as
 * soon as an address that dropped packets responds again. Resolves with false once `connected` is
 * aborted. grpc-js cannot cancel an attempt, so `dial` tests the address with sockets of its own.
 */
export async function isDialStuck(
  runtime: Pick<ClientRuntime, 'now' | 'sleep'>,
  dial: (() => Promise<DialResult>) | undefined,
  connected: AbortSignal,
): Promise<boolean> {
  const untilMs = runtime.now() + CONNECT_TIMEOUT_MS;
  let last: DialResult | undefined;
  while (runtime.now() < untilMs) {
    if (last !== 'timeout') await runtime.sleep(PAUSE_MS, connected);
    if (connected.aborted) return false;
    // A handshake is in progress, and a new one would only add to the node's load.
    if (last === 'accepted') continue;
    const result = await dial?.();
    if (last === 'timeout' && result !== 'timeout') break;
    last = result;
  }
  return !connected.aborted;
}
