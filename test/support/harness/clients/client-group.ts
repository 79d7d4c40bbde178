// Runs all clients of one process and executes the harness's commands, either over IPC (program.ts)
// or in-process.
import type { ClientResponse, ClientCommand, ClientSettings, EventSink } from './event.ts';
import { startDefiners } from './definer.ts';
import { startDnsClients } from './dns-clients.ts';
import { CheckedServices } from './checked-services.ts';
import { ClientContext } from './client-context.ts';
import { startTransients } from './transient-services.ts';
import { startWatcherHerd } from './herd.ts';
import { startIncidents } from './incidents.ts';
import { startKeepers } from './keepers.ts';
import { startDrainers } from './drainers.ts';
import { startPinned } from './pinned.ts';
import { Registrants } from './registrants.ts';
import { startSessions } from './sessions.ts';
import { startSilent } from './silent.ts';
import { watchForStalls } from './stalls.ts';
import { startSteady } from './steady.ts';
import { startPaginators } from './paginators.ts';
import { Watchers } from './watchers.ts';
import { startWriters } from './writers.ts';

const PROGRESS_MS = 200;

export class ClientGroup {
  readonly #ctx: ClientContext;
  readonly #watchers: Watchers;
  readonly #sink: EventSink;
  readonly #send: (message: ClientResponse) => void;
  readonly #progressTimer: NodeJS.Timeout;
  readonly #stopStallWatch: () => void;
  #checked: CheckedServices | undefined;
  #registrants: Registrants | undefined;

  private constructor(
    settings: ClientSettings,
    sink: EventSink,
    send: (message: ClientResponse) => void,
  ) {
    this.#send = send;
    this.#sink = sink;
    this.#ctx = new ClientContext(settings, (event) => sink.write(event));
    this.#watchers = new Watchers(this.#ctx);
    this.#stopStallWatch = watchForStalls(this.#ctx);
    this.#progressTimer = setInterval(() => this.#progress(), PROGRESS_MS);
  }

  /** Starts writing once every watcher has its initial state, then reports `ready`. */
  static async launch(
    settings: ClientSettings,
    sink: EventSink,
    send: (message: ClientResponse) => void,
  ): Promise<ClientGroup> {
    const group = new ClientGroup(settings, sink, send);
    await group.#watchers.ready();
    send({ kind: 'ready' });
    const ctx = group.#ctx;
    const workloads = [
      startWriters,
      startSteady,
      startKeepers,
      startPinned,
      startSilent,
      startDrainers,
      startDefiners,
      startIncidents,
    ];
    for (const start of [
      ...workloads,
      startSessions,
      startPaginators,
      startTransients,
      startDnsClients,
    ]) {
      start(ctx);
    }
    group.#checked = new CheckedServices(ctx);
    group.#registrants = new Registrants(ctx);
    return group;
  }

  /** Executes the command and reports its completion. */
  async execute(command: ClientCommand): Promise<void> {
    switch (command.kind) {
      case 'settle':
        await this.#ctx.work.settled();
        this.#progress();
        this.#sink.flush();
        this.#send({ kind: 'settled' });
        return;
      case 'herd':
        await startWatcherHerd(this.#ctx, this.#watchers.anyState(), command.count);
        this.#send({ kind: 'herded' });
        return;
      case 'disconnect': {
        const ids = (await this.#registrants?.disconnect(command)) ?? [];
        this.#send({ kind: 'disconnected', ids });
        return;
      }
      case 'end':
        await this.end();
    }
  }

  /** Operations still in flight are not recorded. */
  end(): Promise<void> {
    this.#ctx.work.stop();
    clearInterval(this.#progressTimer);
    this.#stopStallWatch();
    this.#watchers.close();
    this.#checked?.close();
    this.#ctx.nodes.close();
    this.#sink.end();
    return Promise.resolve();
  }

  #progress(): void {
    const watchedRevision = this.#watchers.revision;
    this.#send({ kind: 'progress', ...this.#ctx.counters, watchedRevision });
  }
}
