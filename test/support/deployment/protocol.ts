// The interface between a deployment and its programs. Each program takes its options as one JSON
// argument.
import type { WatchMessageRecord } from '../checkers/history.ts';
import type { Call } from './calls.ts';

export interface ServiceOptions {
  readonly id: string;
  /** The service listens on each port of each host. Default host: 127.0.0.1. */
  readonly ports: readonly number[];
  readonly hosts?: readonly string[];
  /** The time to respond, which keeps calls in flight while an instance leaves. Default: 0. */
  readonly workMs?: number;
  /** Registers with the SDK and, on SIGTERM, deregisters with or without draining. */
  readonly sdk?: 'drain' | 'no-drain';
  /** The URL of another build's SDK module. Default: this build's. */
  readonly sdkModule?: string;
  readonly version?: string;
  /** Also serves gRPC, on a port named `grpc`. Needs `sdk: 'drain'`. */
  readonly grpc?: boolean;
}

export type CallerOptions = { readonly endpoints: readonly string[] } & (
  | {
      /**
       * Round robin over the healthy instances in a watch. `watch` reports every message, and
       * `acknowledging-watch` applies each change after `applyMs` and then acknowledges it.
       */
      readonly route: 'watch' | 'acknowledging-watch';
      readonly applyMs?: number;
      readonly callsPerSecond: number;
      readonly timeoutMs: number;
    }
  | {
      /** GET and POST in turn, through `proxy` if it is set and otherwise with the SDK's fetch. */
      readonly route: 'balanced';
      readonly proxy: string | undefined;
      /** The URL of another build's SDK module. Default: this build's. */
      readonly sdk?: string | undefined;
      readonly callsPerSecond: number;
      readonly timeoutMs: number;
    }
  | {
      /** Short and 20 s requests, uploads and slow downloads, through both the SDK and `proxy`. */
      readonly route: 'mixed';
      readonly service: string;
      readonly proxy: string;
    }
  | {
      /** Calls that are not idempotent, through the SDK, `proxy` and grpc-js with xDS. */
      readonly route: 'all-clients';
      readonly proxy: string;
      readonly sdk: string;
      readonly xdsEndpoints: readonly string[];
      /** For each of the three clients. */
      readonly callsPerSecond: number;
      readonly timeoutMs: number;
    }
);

/** The `kind` of the calls of an `all-clients` caller. */
export const CLIENT_KINDS = ['SDK', 'proxy', 'xDS'] as const;
export type ClientKind = (typeof CLIENT_KINDS)[number];

/** A JSON line from a caller. */
export type CallerLine =
  | { readonly kind: 'call'; readonly call: Call }
  | { readonly kind: 'watched'; readonly message: WatchMessageRecord }
  | { readonly kind: 'settled' };
