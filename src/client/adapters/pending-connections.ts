// The connections that undici is opening, from its diagnostics channels. They tell a request that
// waits for its instance from one that waits for a free connection of a limited pool.
import { subscribe } from 'node:diagnostics_channel';

interface ConnectEvent {
  readonly connectParams: { readonly host: string };
}

/** By the `host` of the origin. */
const counts = new Map<string, number>();
let isObserving = false;

/** Call before a request is dispatched. */
export function observeConnections(): void {
  if (isObserving) return;
  isObserving = true;
  count('beforeConnect', 1);
  count('connected', -1);
  count('connectError', -1);
}

export const isConnecting = (origin: string): boolean => counts.has(new URL(origin).host);

function count(name: string, difference: 1 | -1): void {
  subscribe(`undici:client:${name}`, (event) => {
    const { host } = (event as ConnectEvent).connectParams;
    const pending = (counts.get(host) ?? 0) + difference;
    if (pending > 0) counts.set(host, pending);
    else counts.delete(host);
  });
}
