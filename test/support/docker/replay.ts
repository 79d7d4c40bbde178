// Replays the responses of a real engine. `RECORD=1 npm run suite -- docker` records them.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import type {
  EventJson,
  InspectJson,
  ListedJson,
} from '../../../src/integrations/docker/container.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { repositoryRoot } from '../repository-root.ts';

/** The first line of a recording. */
export interface Preamble {
  readonly headers: Readonly<Record<string, string>>;
  readonly info: object;
}

/** One container after one step, with the events of that step. */
export interface Frame {
  readonly name: string;
  readonly id: string;
  readonly inspect: InspectJson | undefined;
  readonly listed: ListedJson | undefined;
  readonly events: readonly EventJson[];
}

export const RECORDING = join(repositoryRoot(), 'test/support/docker/docker.jsonl');

const readRecording = () =>
  readFileSync(RECORDING, 'utf8')
    .trim()
    .split('\n')
    .map((line): unknown => JSON.parse(line)) as [Preamble, ...Frame[]];

export function frameOf(name: string): Frame {
  const [, ...frames] = readRecording();
  return defined(
    frames.find((one) => one.name === name),
    `${name} is recorded`,
  );
}

export class ReplayEngine {
  /** The signals of the kill requests. */
  readonly signals: number[] = [];
  readonly #preamble: Preamble = readRecording()[0];
  readonly #frames = new Map<string, Frame>();
  readonly #events: EventJson[] = [];
  readonly #subscribers = new Set<(event: EventJson) => void>();
  readonly #server = createServer(({ url }, response) =>
    this.#respond(new URL(`http://localhost${url}`), response),
  );

  async listen(socket: string): Promise<this> {
    await once(this.#server.listen(socket), 'listening');
    return this;
  }

  /** Puts a container in a recorded state. With `port`, that replaces its published port. */
  play(name: string, port?: number, edit = (json: string): string => json): void {
    const text = edit(JSON.stringify(frameOf(name)));
    const published = /(?<="HostPort":"|"PublicPort":)\d+/g;
    const frame = JSON.parse(port ? text.replaceAll(published, String(port)) : text) as Frame;
    this.#frames.set(frame.id, frame);
    for (const event of frame.events) {
      this.#events.push(event);
      for (const send of this.#subscribers) send(event);
    }
  }

  /** Adds a container with other labels. The engine's filter hides its events. */
  relabel(name: string, Labels: Readonly<Record<string, string>>): void {
    const text = JSON.stringify(frameOf(name), (key, value: unknown) =>
      key === 'Labels' ? Labels : value,
    );
    const frame = JSON.parse(text) as Frame;
    this.#frames.set(frame.id, frame);
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }

  #respond({ pathname, searchParams }: URL, response: ServerResponse): void {
    const { headers, info } = this.#preamble;
    const path = pathname.replace(`/v${headers['api-version']}/`, '/');
    const [, id = '', action] = /^\/containers\/(\w+)\/(\w+)$/.exec(path) ?? [];
    if (path === '/events') return this.#stream(searchParams, response.writeHead(200, headers));
    if (action === 'kill') {
      this.signals.push(Number(searchParams.get('signal')));
      return void response.writeHead(204, headers).end();
    }
    const list = [...this.#frames.values()].flatMap(({ listed }) => listed ?? []);
    const body =
      { '/_ping': 'OK', '/info': info, '/containers/json': list }[path] ??
      this.#frames.get(id)?.inspect;
    response.writeHead(body ? 200 : 404, headers).end(JSON.stringify(body));
  }

  #stream(query: URLSearchParams, response: ServerResponse): void {
    const { event: actions } = JSON.parse(query.get('filters') ?? '') as { event: string[] };
    const send = (event: EventJson): void => {
      if (actions.includes(event.Action.replace(/:.*/s, '')))
        response.write(`${JSON.stringify(event)}\n`);
    };
    response.flushHeaders();
    const since = Number(query.get('since') ?? Number.POSITIVE_INFINITY);
    for (const event of this.#events) if (event.timeNano / 1e9 >= since) send(event);
    this.#subscribers.add(send);
    response.once('close', () => this.#subscribers.delete(send));
  }
}
