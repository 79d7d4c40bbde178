// The harness's handle on a client process: starts it, sends commands and receives progress.
import { type ChildProcess, fork } from 'node:child_process';
import { compiled } from '../../repository-root.ts';
import type {
  ClientResponse,
  ClientCommand,
  ClientProgress,
  ClientReply,
  Disconnect,
  ProcessSettings,
} from './event.ts';

export interface ClientHandle {
  /** The last reported progress; zeros before the first report. */
  readonly progress: ClientProgress;
  /**
   * Resolves when all watchers have their initial state and writes start. Rejects on early exit.
   */
  readonly ready: Promise<void>;
  /** Starts no new work; resolves when every write has an outcome. Rejects on early exit. */
  settle(): Promise<void>;
  /**
   * Connects `count` more watchers at once; resolves when each got a response or gave up. Only one
   * herd may run at a time.
   */
  herd(count: number): Promise<void>;
  /** Resolves with the ids of the affected instances. */
  disconnect(fault: Disconnect): Promise<readonly string[]>;
  /** Stops the process; resolves when it has exited and its history is written. */
  end(): Promise<void>;
  /** Resolves on a requested exit and rejects on any other. */
  readonly exited: Promise<void>;
}

type Reply = ClientReply['kind'];

const noProgress: ClientProgress = {
  kind: 'progress',
  acknowledged: 0,
  rejected: 0,
  unknown: 0,
  reads: 0,
  messages: 0,
  resumes: 0,
  watchedRevision: 0,
  lastAcknowledgedAtMs: 0,
};

/** Spawns test/support/harness/clients/program, which is compiled together with this file. */
export function startClients(settings: ProcessSettings): ClientHandle {
  return new ClientProcess(settings);
}

class ClientProcess implements ClientHandle {
  readonly ready: Promise<void>;
  readonly exited: Promise<void>;
  readonly #name: string;
  readonly #child: ChildProcess;
  readonly #expected = new Map<Reply, PromiseWithResolvers<ClientReply>[]>();
  #progress = noProgress;
  #endRequested = false;
  #exitError: Error | undefined;

  constructor(settings: ProcessSettings) {
    this.#name = settings.name;
    const program = compiled('test/support/harness/clients/program.ts');
    this.#child = fork(program, [JSON.stringify(settings)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      execArgv: ['--enable-source-maps'],
    });
    this.exited = this.#untilExit();
    // Awaiting `exited` is optional, so avoid an unhandled rejection.
    this.exited.catch(() => undefined);
    this.#child.on('message', (message: ClientResponse) => this.#onMessage(message));
    this.ready = this.#expect('ready').then(() => undefined);
    this.ready.catch(() => undefined);
  }

  get progress(): ClientProgress {
    return this.#progress;
  }

  async settle(): Promise<void> {
    await this.#send({ kind: 'settle' }, 'settled');
  }

  async herd(count: number): Promise<void> {
    await this.#send({ kind: 'herd', count }, 'herded');
  }

  async disconnect(fault: Disconnect): Promise<readonly string[]> {
    return (await this.#send({ kind: 'disconnect', ...fault }, 'disconnected')).ids ?? [];
  }

  end(): Promise<void> {
    this.#endRequested = true;
    if (this.#child.connected) this.#child.send({ kind: 'end' } satisfies ClientCommand);
    return this.exited;
  }

  #send(command: ClientCommand, reply: Reply): Promise<ClientReply> {
    const replied = this.#expect(reply);
    if (this.#child.connected) this.#child.send(command);
    return replied;
  }

  #expect(reply: Reply): Promise<ClientReply> {
    if (this.#exitError !== undefined) return Promise.reject(this.#exitError);
    const expected = Promise.withResolvers<ClientReply>();
    this.#expected.set(reply, [...(this.#expected.get(reply) ?? []), expected]);
    return expected.promise;
  }

  #onMessage(message: ClientResponse): void {
    if (message.kind === 'progress') {
      this.#progress = message;
      return;
    }
    this.#expected.get(message.kind)?.shift()?.resolve(message);
  }

  #untilExit(): Promise<void> {
    return new Promise((resolve, reject) => {
      const fail = (how: string): void => {
        this.#exitError = new Error(`client process ${this.#name} ${how}`);
        for (const { reject: rejectOne } of [...this.#expected.values()].flat())
          rejectOne(this.#exitError);
        this.#expected.clear();
      };
      this.#child.once('error', (cause) => {
        fail(`could not be started: ${cause.message}`);
        reject(new Error(`client process ${this.#name}`, { cause }));
      });
      this.#child.once('exit', (code, signal) => {
        fail(`ended with ${signal ?? `exit code ${code}`}`);
        if (code === 0 && this.#endRequested) resolve();
        else reject(this.#exitError);
      });
    });
  }
}
