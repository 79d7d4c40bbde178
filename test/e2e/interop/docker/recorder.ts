// Records an engine's responses for test/support/docker/replay.ts.
import type {
  EventJson,
  InspectJson,
  ListedJson,
} from '../../../../src/integrations/docker/container.ts';
import { readText } from '../../../../src/integrations/mirror/http-exchange.ts';
import { engineRequest } from '../../../support/docker/relay.ts';
import type { Frame, Preamble } from '../../../support/docker/replay.ts';
import { until } from '../../../support/poll.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { CHECKED, DRAINED, type PrivateEngine } from './private-engine.ts';

/** Longer than any replay, whose results therefore do not depend on its speed. */
const LONG_STOP = '--stop-timeout=600';

class Recorder {
  readonly frames: Frame[] = [];
  readonly #engine: PrivateEngine;

  constructor(engine: PrivateEngine) {
    this.#engine = engine;
  }

  async preamble(): Promise<Preamble> {
    const ping = (await engineRequest(this.#engine.socket, '/_ping')).resume();
    const headers = Object.entries(ping.headers).filter(([name]) =>
      /version|server|date/.test(name),
    );
    const { ID, SecurityOptions } = JSON.parse(await this.#get('/info')) as Record<string, unknown>;
    return {
      headers: Object.fromEntries(headers.map(([name, value]) => [name, String(value)])),
      info: { ID, Name: 'recorded', SecurityOptions },
    };
  }

  /** Waits for an event that starts with `action`. Omits the host's paths and resource limits. */
  async capture(name: string, id: string, action: string): Promise<string> {
    const seen = this.frames.filter((one) => one.id === id).flatMap((one) => one.events);
    let events: EventJson[] = [];
    await until(`${action} of ${name}`, async () => {
      const text = await this.#get(`/events?since=1&until=${(Date.now() / 1000).toFixed(3)}`);
      events = (text.match(/.+/g) ?? [])
        .map((line) => JSON.parse(line) as EventJson)
        .filter(({ Actor, Action }) => Actor.ID === id && !Action.startsWith('exec'))
        .filter(({ timeNano }) => timeNano > (seen.at(-1)?.timeNano ?? 0));
      return events.some(({ Action }) => Action.startsWith(action));
    });
    const { Id, Name, State, Config, NetworkSettings, HostConfig } = JSON.parse(
      await this.#get(`/containers/${id}/json`),
    ) as InspectJson;
    const inspect = Id
      ? {
          Id,
          Name,
          State,
          Config,
          NetworkSettings,
          HostConfig: { NetworkMode: HostConfig.NetworkMode },
        }
      : undefined;
    const list = JSON.parse(await this.#get('/containers/json')) as ListedJson[];
    this.frames.push({ name, id, inspect, listed: list.find((one) => one.Id === id), events });
    return id;
  }

  async #get(path: string): Promise<string> {
    return readText(await engineRequest(this.#engine.socket, path));
  }
}

/** Returns the lines of the recording. */
export async function record(engine: PrivateEngine): Promise<readonly object[]> {
  const recorder = new Recorder(engine);
  const preamble = await recorder.preamble();
  const healthy = 'health_status: healthy';
  // No host has a route into this documentation range, so a replay probes only published ports.
  await engine.cli('network', 'create', '--subnet=203.0.113.0/24', 'shop');
  const published = ['--network=shop', '-p', '8080'];
  const start = async (name: string, ...options: string[]): Promise<string> => {
    const id = await engine.run(name, `--name=${name}`, ...options);
    return recorder.capture(name, id, options.includes(CHECKED[0] ?? '') ? healthy : 'start');
  };
  const web = await start('web', ...published, ...CHECKED, LONG_STOP, '-e', 'PASSWORD=secret');
  for (const [name, command, action] of [
    ['unhealthy', 'exec web touch /down', 'health_status: unhealthy'],
    ['recovered', 'exec web rm /down', healthy],
    ['paused', 'pause web', 'pause'],
    ['unpaused', 'unpause web', healthy],
    ['reloaded', 'kill -s HUP web', 'kill'],
    ['restarted', 'restart web', healthy],
    ['crashed', 'kill -s USR1 web', 'die'],
    ['removed', 'rm web', 'destroy'],
  ] as const) {
    await engine.cli(...command.split(' '));
    await recorder.capture(`web ${name}`, web, action);
  }
  for (const [name, ...options] of [
    ['drained', ...DRAINED, LONG_STOP],
    ['brief', ...DRAINED, '--stop-timeout=1'],
    ['slow', '--stop-signal=SIGWINCH', LONG_STOP],
  ] as const) {
    const id = await start(name, ...published, ...CHECKED, ...options);
    using stop = new SpawnedProgram([
      'docker',
      '-H',
      `unix://${engine.socket}`,
      'stop',
      '-t',
      '600',
      id,
    ]);
    await recorder.capture(`${name} stopping`, id, 'kill');
    await engine.cli('kill', '-s', 'TERM', id);
    await recorder.capture(`${name} stopped`, id, 'die');
    await stop.exited();
  }
  const plain = await start('plain', ...published, '-p', '9000', '-l', 'rollcall.port=8080');
  await start(
    'sidecar',
    `--network=container:${plain}`,
    '-e',
    'PORT=9000',
    '-l',
    'rollcall.port=9000',
  );
  await start('starting', ...published, '--health-cmd=true', '--health-interval=1h');
  await start('bound', '--network=shop', '-p', '127.0.0.2:18080:8080');
  await start('hosted', '--network=host');
  await start('unpublished', '--network=shop');
  await start('invalid', ...published, '-l', 'rollcall.weight=heavy');
  await start('oneoff', ...published, '-l', 'com.docker.compose.oneoff=True');
  return [preamble, ...recorder.frames];
}
