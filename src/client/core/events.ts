// SDK events, which are logged and published on diagnostics channels.
import { channel } from 'node:diagnostics_channel';
import { printable } from '../../shared/text/printable.ts';
import type { GrantExpiry } from './grant-expiry.ts';
import { blockersText } from '../../shared/model/callers/blockers-text.ts';

/** Any logger with `info` and `warn`, such as pino or console. */
export interface Logger {
  info(line: string): void;
  warn(line: string): void;
}

/** An SDK event, published on the diagnostics channel `rollcall:client:<kind>`. */
export type ClientEvent =
  /**
   * No endpoint responds; the client keeps using cached instances. Emitted once per outage, and
   * once more if the cause turns out to be a certificate problem.
   */
  | { readonly kind: 'outage'; readonly reason: string }
  | { readonly kind: 'outage-over' }
  /**
   * The registry rejected the watch of a service, for example after a token revocation; the client
   * keeps using cached instances. `watch-resumed` follows when the watch resumes.
   */
  | { readonly kind: 'refused'; readonly service: string; readonly reason: string }
  | { readonly kind: 'watch-resumed'; readonly service: string }
  /**
   * The registry rejected heartbeats, for example after a token revocation. The client retries, and
   * emits this again if the reason changes. `heartbeats-resumed` follows on success.
   */
  | { readonly kind: 'heartbeats-refused'; readonly reason: string }
  | { readonly kind: 'heartbeats-resumed' }
  /** The instance was re-registered after the registry lost it, for example to TTL expiry. */
  | { readonly kind: 'registered-again'; readonly id: string; readonly generation: string }
  /** Another process has registered the id, and so has taken over the instance. */
  | { readonly kind: 'taken'; readonly id: string }
  /**
   * The instance was deregistered. `pending` counts the watchers that may still use it; undefined
   * if unknown. `blockers` describes up to five, if the client has `operate` on the service.
   */
  | {
      readonly kind: 'deregistered';
      readonly id: string;
      readonly pending: number | undefined;
      readonly blockers?: readonly string[];
    }
  /** Shutdown aborted `requests` requests or connections; undefined if they cannot be counted. */
  | { readonly kind: 'aborted'; readonly id: string; readonly requests: number | undefined }
  /** The application's signal handlers are called although requests are still in flight. */
  | { readonly kind: 'drain-timeout'; readonly id: string; readonly requests: number }
  /** A step of the shutdown failed, such as the `close` option. The shutdown continues. */
  | { readonly kind: 'shutdown-failed'; readonly id: string; readonly reason: string }
  /** The process was still running `graceMs` after its signal handlers were called. */
  | { readonly kind: 'forced-exit'; readonly graceMs: number }
  /** The workers of node:cluster cannot coordinate the registration that they share. */
  | { readonly kind: 'shared-id'; readonly id: string; readonly reason: string }
  /**
   * The client's token, or the grant of its certificate, expires soon. Emitted once for each expiry
   * time.
   */
  | ({ readonly kind: 'grant-expiring' } & GrantExpiry)
  /**
   * The client certificate expires soon or has expired (emitted daily), or its files changed and
   * are unusable (emitted once).
   */
  | { readonly kind: 'certificate'; readonly sentence: string }
  /** A step of `runActive`. */
  | {
      readonly kind: 'election';
      readonly service: string;
      readonly state: 'standby' | 'waiting' | 'active' | 'resigning' | 'error';
      readonly message: string;
      /** Names the cause of some errors, such as `ended` or `outsider`. */
      readonly problem?: string;
    }
  /** The cache file cannot be read or written. The client works without it. */
  | { readonly kind: 'cache-file'; readonly reason: string }
  /** Deregistration failed; the instance will expire after its TTL. */
  | { readonly kind: 'deregistration-failed'; readonly id: string; readonly reason: string };

export type EmitEvent = (event: ClientEvent) => void;

/** Without a logger, the first event of each of these kinds and problems becomes a process warning. */
const WARNINGS: ReadonlySet<ClientEvent['kind']> = new Set([
  'outage',
  'refused',
  'heartbeats-refused',
  'aborted',
  'drain-timeout',
  'shutdown-failed',
  'forced-exit',
  'shared-id',
  'cache-file',
  'election',
] as const);

const topicOf = (event: ClientEvent): string =>
  event.kind === 'election' ? `${event.kind} ${event.problem}` : event.kind;

export function createEventEmitter(logger: Logger | undefined): EmitEvent {
  const warned = new Set<string>();
  return (event) => {
    const published = channel(`rollcall:client:${event.kind}`);
    if (published.hasSubscribers) published.publish(event);
    const [level, line] = logLineOf(event);
    if (logger !== undefined) logger[level](`rollcall: ${printable(line)}`);
    else if (level === 'warn' && WARNINGS.has(event.kind) && !warned.has(topicOf(event))) {
      warned.add(topicOf(event));
      const code = `ROLLCALL_${event.kind.toUpperCase().replaceAll('-', '_')}`;
      const text =
        event.kind === 'outage'
          ? `the registry is unavailable, retrying (check the endpoints option or ROLLCALL_ENDPOINTS): ${event.reason}`
          : line;
      process.emitWarning(`rollcall: ${printable(text)}`, { code });
    }
  };
}

function logLineOf(event: ClientEvent): readonly ['info' | 'warn', string] {
  switch (event.kind) {
    case 'outage':
      return ['warn', `the registry is unavailable, retrying: ${event.reason}`];
    case 'outage-over':
      return ['info', 'the registry is available again'];
    case 'refused':
      return ['warn', `watch of ${event.service} was rejected, retrying: ${event.reason}`];
    case 'watch-resumed':
      return ['info', `watch of ${event.service} resumed`];
    case 'heartbeats-refused':
      return ['warn', `heartbeats were rejected, retrying: ${event.reason}`];
    case 'heartbeats-resumed':
      return ['info', 'heartbeats resumed'];
    case 'registered-again':
      return ['info', `registered ${event.id} again, generation ${event.generation}`];
    case 'taken':
      return [
        'warn',
        `${event.id} was registered by another process; this process no longer owns it`,
      ];
    case 'deregistered':
      return event.pending === 0
        ? ['info', `${event.id} is deregistered and drained`]
        : [
            'warn',
            `${event.id} is deregistered, but ${event.pending ?? 'some'} watchers may still use it${blockersText(event.blockers)}`,
          ];
    case 'aborted':
      return [
        'warn',
        event.requests === undefined
          ? `the server of ${event.id} did not close in time, open requests are aborted: raise drainMs or graceMs`
          : `shutdown of ${event.id} aborted ${event.requests} open request(s): raise drainMs or graceMs`,
      ];
    case 'drain-timeout':
      return [
        'warn',
        `${event.id} still has ${event.requests} request(s) in flight after its drain, which the signal handler may abort: raise drainMs`,
      ];
    case 'shutdown-failed':
      return ['warn', `error during the shutdown of ${event.id}: ${event.reason}`];
    case 'forced-exit':
      return [
        'warn',
        `forcing exit: the process is still running ${event.graceMs} ms after its signal handler was called: exit in the handler, or raise graceMs`,
      ];
    case 'shared-id':
      return [
        'warn',
        `the first worker that stops will deregister ${event.id} for all workers (${event.reason}): omit the id option`,
      ];
    case 'election':
      return [event.state === 'error' ? 'warn' : 'info', `${event.service}: ${event.message}`];
    case 'cache-file':
      return ['warn', event.reason];
    case 'grant-expiring':
    case 'certificate':
      return ['warn', event.sentence];
    case 'deregistration-failed':
      return [
        'warn',
        `failed to deregister ${event.id}, it will expire after its TTL: ${event.reason}`,
      ];
  }
}
