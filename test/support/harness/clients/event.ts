// The events that client processes record, one JSON line each, using the types of
// test/support/checkers/history.ts. All times are milliseconds on the host's monotonic clock
// (process.hrtime), which all processes of a run share.
import type {
  HeartbeatRecord,
  DrainRecord,
  KeepAliveRecord,
  KillRecord,
  LookupRecord,
  ReadRecord,
  ResolvedRecord,
  UpDownRecord,
  WatchMessageRecord,
  WriteRecord,
} from '../../checkers/history.ts';

/** Maps as lists of pairs, as JSON has no maps. */
export type ReadLine = Omit<ReadRecord, 'instances' | 'values'> & {
  readonly instances: readonly (readonly [string, string])[];
  readonly values: readonly (readonly [string, string])[];
};

export type ClientEvent =
  /** A write with its final outcome, which may be unknown. */
  | { readonly kind: 'write'; readonly client: string; readonly write: WriteRecord }
  | { readonly kind: 'read'; readonly read: ReadLine }
  /** A read that failed or timed out, with its error code. */
  | {
      readonly kind: 'readFailed';
      readonly client: string;
      readonly atMs: number;
      readonly code: string;
    }
  | { readonly kind: 'beat'; readonly beat: HeartbeatRecord }
  | { readonly kind: 'keep'; readonly keep: KeepAliveRecord }
  | { readonly kind: 'kill'; readonly kill: KillRecord }
  | { readonly kind: 'drain'; readonly drain: DrainRecord }
  | { readonly kind: 'resolved'; readonly resolved: ResolvedRecord }
  | { readonly kind: 'served'; readonly served: UpDownRecord }
  | { readonly kind: 'lookup'; readonly lookup: LookupRecord }
  /**
   * A watcher opened its first stream. An acknowledging watcher records messages as it applies
   * them.
   */
  | {
      readonly kind: 'watch';
      readonly watcher: string;
      readonly service?: string;
      readonly acknowledges?: boolean;
      readonly atMs: number;
    }
  /** An acknowledging watcher's stream ended: it was `broken`, or the watcher closed it. */
  | {
      readonly kind: 'left';
      readonly watcher: string;
      readonly atMs: number;
      readonly broken: boolean;
    }
  | { readonly kind: 'message'; readonly watcher: string; readonly message: WatchMessageRecord }
  /** A watcher resumed with its last token and received the first message from this endpoint. */
  | {
      readonly kind: 'resumed';
      readonly watcher: string;
      readonly atMs: number;
      readonly endpoint: string;
    }
  /** The client process was stalled, so its timestamps in this interval are unreliable. */
  | {
      readonly kind: 'stalled';
      readonly client: string;
      readonly fromMs: number;
      readonly toMs: number;
    };

/** Sent from a client process to the harness over IPC, several times per second. */
export interface ClientProgress {
  readonly kind: 'progress';
  readonly acknowledged: number;
  readonly rejected: number;
  readonly unknown: number;
  readonly reads: number;
  readonly messages: number;
  readonly resumes: number;
  /** The highest revision that all unfiltered watchers of the process have received. */
  readonly watchedRevision: number;
  /** When the last write was acknowledged, and how long it took. */
  readonly lastAcknowledgedAtMs: number;
}

/** A fault of self-registered instances. */
export interface Disconnect {
  /** `cut`: all keep their ports, and reconnect after `forMs`. `kill`: one also closes its port. */
  readonly action: { readonly kind: 'cut'; readonly forMs: number } | { readonly kind: 'kill' };
  /** The connections end with RST instead of FIN. */
  readonly isReset: boolean;
}

/** A command from the harness to a client process. */
export type ClientCommand =
  /** Start no new work, resolve all writes and keep watching. The reply is `settled`. */
  | { readonly kind: 'settle' }
  /** The reply is `disconnected`. */
  | ({ readonly kind: 'disconnect' } & Disconnect)
  /** Flush the history and exit. */
  | { readonly kind: 'end' }
  /** Connect `count` watchers at once with one resume token; each leaves after its response. */
  | { readonly kind: 'herd'; readonly count: number };

export interface ClientReply {
  readonly kind: 'ready' | 'settled' | 'herded' | 'disconnected';
  /** The instances that were disconnected. */
  readonly ids?: readonly string[];
}

export type ClientResponse = ClientProgress | ClientReply;

/** The number of clients of each kind in one process. */
export interface ClientCounts {
  readonly writers: number;
  /** Sequential writers that never give up on a write. */
  readonly steady: number;
  readonly keepers: number;
  /** Register once and send no heartbeats, so their instances must expire. */
  readonly silent: number;
  /** Register instances, then drain them. */
  readonly leavers: number;
  /** Actively checked services that go down and come back. */
  readonly checked: number;
  /** Read, then read elsewhere with the revision seen as the minimum (G11). */
  readonly sessions: number;
  readonly walkers: number;
  readonly watchers: number;
  /** Watchers that stop reading for seconds at a time. */
  readonly stuckWatchers: number;
  /** Watchers over HTTP. Every second one also stops reading at times. */
  readonly eventWatchers: number;
  /** Watchers that drains wait for. */
  readonly callers: number;
  /** DNS clients. */
  readonly dnsClients: number;
  /** Register and remove the only instance of a service. */
  readonly principals: number;
  /** Change service definitions and their instances, and check the result. */
  readonly definers: number;
  /** Fail all instances of a protected service. */
  readonly incidents: number;
  /** Self-registered instances, each with a port and a connection of its own. */
  readonly registrants: number;
}

export const noClients: ClientCounts = {
  writers: 0,
  steady: 0,
  keepers: 0,
  silent: 0,
  leavers: 0,
  checked: 0,
  sessions: 0,
  walkers: 0,
  watchers: 0,
  stuckWatchers: 0,
  eventWatchers: 0,
  callers: 0,
  dnsClients: 0,
  principals: 0,
  definers: 0,
  incidents: 0,
  registrants: 0,
};

export interface ClientSettings extends ClientCounts {
  readonly name: string;
  readonly endpoints: readonly string[];
  /** The nodes' HTTP addresses, needed only by HTTP watchers. */
  readonly httpAddresses?: readonly string[];
  /** Node -> DNS address, needed only by DNS clients. */
  readonly resolvers?: Readonly<Record<string, string>>;
  readonly seed: number;
}

/** The settings of a client process, passed as JSON in its first argument. */
export interface ProcessSettings extends ClientSettings {
  /** The path of the history file. */
  readonly history: string;
}

/** A destination for events. */
export interface EventSink {
  write(event: ClientEvent): void;
  /** Writes out all earlier events before it returns. */
  flush(): void;
  end(): void;
}
