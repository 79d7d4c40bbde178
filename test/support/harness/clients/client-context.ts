// State shared by the clients of one process: connections, history file, counters and generations.
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import { assert, defined } from '../../../../src/shared/lib/assert.ts';
import type { Random } from '../../../../src/shared/lib/random.ts';
import { registryClient } from '../../grpc-client.ts';
import { KnownGenerations } from '../../known-generations.ts';
import type { ClientEvent, ClientSettings } from './event.ts';
import { TaskGroup } from './task-group.ts';
import { LastRegistered } from './registered.ts';

/** One connection to each node, for all calls but watches. */
export class Nodes {
  readonly endpoints: readonly string[];
  readonly all: readonly RegistryClient[];

  constructor(endpoints: readonly string[]) {
    assert(endpoints.length > 0, 'clients have a node to call');
    this.endpoints = endpoints;
    this.all = endpoints.map(registryClient);
  }

  any(random: Random): RegistryClient {
    return defined(this.all[random.integer(0, this.all.length)], 'there is a node');
  }

  /** The client for a position, in round-robin order. */
  at(position: number): RegistryClient {
    return defined(this.all[position % this.all.length], 'there is a node');
  }

  close(): void {
    for (const client of this.all) client.close();
  }
}

/** The counters for progress reports. */
export interface Counters {
  acknowledged: number;
  rejected: number;
  unknown: number;
  reads: number;
  messages: number;
  resumes: number;
  lastAcknowledgedAtMs: number;
}

export class ClientContext {
  readonly settings: ClientSettings;
  readonly nodes: Nodes;
  readonly record: (event: ClientEvent) => void;
  readonly work = new TaskGroup();
  readonly generations = new KnownGenerations();
  readonly registered = new LastRegistered();
  readonly counters: Counters = {
    acknowledged: 0,
    rejected: 0,
    unknown: 0,
    reads: 0,
    messages: 0,
    resumes: 0,
    lastAcknowledgedAtMs: 0,
  };
  #marks = 0;

  constructor(settings: ClientSettings, record: (event: ClientEvent) => void) {
    this.settings = settings;
    this.record = record;
    this.nodes = new Nodes(settings.endpoints);
  }

  /** Unique across the run, because process names are unique. */
  nextMark(): string {
    return `${this.settings.name}-m${++this.#marks}`;
  }
}
