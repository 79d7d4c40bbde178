// One caller of each kind, set up as in its guide. Each sends one request after another, and has no
// error handling of its own.
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Sdk from '../../../../../../src/client/sdk.ts';
import {
  type Call,
  callService,
  instanceOf,
  measure,
} from '../../../../../support/deployment/calls.ts';
import { run } from '../../../../../support/harness/environments/command.ts';
import { pollUntil } from '../../../../../support/poll.ts';
import { Driver } from '../../../../interop/clients/driver.ts';
import { GrpcClient } from '../../../../interop/xds/clients.ts';
import { peersOf } from '../connections.ts';
import { AddressList, consulLookup, dnsLookup } from './address-lists.ts';
import { REPLICA } from './hosts.ts';
import type { Commands } from './installation.ts';
import { endpointsOf, type ProductionCluster, TIMEOUT_MS } from './production-cluster.ts';
import type { CallerKind, MarkedCall } from './results.ts';
import { startUnbound } from './unbound.ts';
import type { Workspace } from './workspace.ts';

/** After this time, every kind of caller has looked the service up again. */
export const REFRESH_MS = 6000;
const PAUSE_MS = 250;
const CALL_TIMEOUT_MS = 10_000;
/** The bound of G30. */
const CRASH_DETECTION_MS = 1000;
const CACHING_KINDS: readonly CallerKind[] = ['DNS', 'Unbound', 'Consul'];
const PROXY_PORT = 8000;
const ENVOY_PORT = 8001;
const LOCAL_BALANCER = '127.0.0.1:7404';

export interface CallerSetup {
  readonly workspace: Workspace;
  readonly cluster: ProductionCluster;
  readonly commands: Commands;
  /** The nodes that the callers know. */
  readonly hosts: readonly string[];
}

interface Caller {
  /** Resolves with the id of the instance that responded. */
  readonly call: (signal: AbortSignal) => Promise<string>;
  readonly usesNode: (host: string) => boolean;
}

type Start = (setup: CallerSetup) => Caller | Promise<Caller>;

export const isConnected = (pid: number, host: string): boolean =>
  peersOf(pid).includes(endpointsOf([host]));

const environmentOf = ({ cluster, hosts }: CallerSetup) => cluster.environmentOf('callers', hosts);

const inProcess = (pid: number, call: Caller['call']): Caller => ({
  call,
  usesNode: (host) => isConnected(pid, host),
});

const fromList = (list: AddressList): Caller => ({
  call: (signal) => list.call(signal),
  usesNode: (host) => list.node === host,
});

const throughPort =
  (port: number): Caller['call'] =>
  (signal) =>
    callService({ port, method: 'POST', signal });

/** Returns the path of the file. */
async function bootstrap(setup: CallerSetup, name: string, flags: string): Promise<string> {
  const variables = Object.entries(environmentOf(setup)).map((pair) => pair.join('='));
  const token = `--token-file ${environmentOf(setup).ROLLCALL_TOKEN}`;
  const command = setup.workspace.rollcall(`xds bootstrap ${token} ${flags}`.trim());
  return setup.workspace.write(name, await run('env', [...variables, ...command], '', TIMEOUT_MS));
}

const withDriver =
  (name: 'go' | 'python'): Start =>
  async (setup) => {
    const driver = new Driver(name, setup.commands[name], environmentOf(setup));
    const { pid } = setup.workspace.keepOutput(name, driver.program);
    await driver.send('watch', { service: 'payment' });
    return inProcess(pid, async () => instanceOf(200, await driver.send('get')));
  };

const STARTS: Readonly<Record<CallerKind, Start>> = {
  async SDK(setup) {
    const { workspace, cluster } = setup;
    const module = new URL('../client/sdk.js', pathToFileURL(workspace.main));
    const { rollcall } = (await import(module.href)) as typeof Sdk;
    const { ROLLCALL_ENDPOINTS: endpoints, ROLLCALL_TOKEN: token } = environmentOf(setup);
    const log = (line: string): void => workspace.note(`SDK: ${line}`);
    const options = { endpoints, token, tls: { ca: cluster.ca }, logger: { info: log, warn: log } };
    const service = rollcall({ ...options, endpointOrder: 'listed' }).service('payment');
    return inProcess(process.pid, async (signal) => {
      const response = await service.fetch('/', { method: 'POST', signal });
      return instanceOf(response.status, await response.text());
    });
  },
  proxy(setup) {
    const args = `proxy --http --service payment --listen 127.0.0.1:${PROXY_PORT}`;
    const { workspace } = setup;
    const { pid } = workspace.spawn('proxy', workspace.rollcall(args), environmentOf(setup));
    return inProcess(pid, throughPort(PROXY_PORT));
  },
  Go: withDriver('go'),
  Python: withDriver('python'),
  async gRPC(setup) {
    const { workspace, commands, hosts } = setup;
    // Release 0.4.0 writes no such file.
    const file = workspace.path('cluster/haproxy.cfg');
    const balancer =
      existsSync(file) && !hosts.includes(REPLICA)
        ? workspace.spawn('haproxy', ['haproxy', '-db', '-f', file])
        : undefined;
    const flags = balancer === undefined ? '' : `--server-uri ${LOCAL_BALANCER}`;
    const env = { GRPC_XDS_BOOTSTRAP: await bootstrap(setup, 'grpc.json', flags) };
    const client = new GrpcClient('gRPC', commands.grpc, env);
    const { pid } = workspace.keepOutput('grpc', client.program);
    return inProcess(balancer?.pid ?? pid, async () =>
      instanceOf(200, await client.call('payment')),
    );
  },
  async Envoy(setup) {
    const file = await bootstrap(setup, 'envoy.json', `--envoy --route ${ENVOY_PORT}=payment`);
    const flags = '--disable-hot-restart --concurrency 1 --log-level warn --config-path'.split(' ');
    const { pid } = setup.workspace.spawn('envoy', [...setup.commands.envoy, ...flags, file]);
    return inProcess(pid, throughPort(ENVOY_PORT));
  },
  DNS: ({ workspace, hosts }) =>
    fromList(workspace.keepOutput('dns', new AddressList(hosts, dnsLookup))),
  // It spreads its queries over all voters.
  Unbound: ({ workspace }) => ({ call: startUnbound(workspace), usesNode: () => true }),
  Consul(setup) {
    const { workspace, cluster, hosts } = setup;
    const token = readFileSync(environmentOf(setup).ROLLCALL_TOKEN, 'utf8');
    const lookup = consulLookup(readFileSync(cluster.ca), token);
    return fromList(workspace.keepOutput('consul', new AddressList(hosts, lookup)));
  },
};

export class Callers {
  /** If set, a response from any other program is wrong. */
  rightIds: readonly string[] | undefined;
  /** The kinds of caller that cannot know of a failure yet. */
  #unaware: readonly CallerKind[] = [];
  #calls: MarkedCall[] = [];
  readonly #kinds: readonly CallerKind[];
  readonly #callers = new Map<CallerKind, Caller>();
  readonly #inFlight = new Map<CallerKind, Promise<Call>>();

  constructor(kinds: readonly CallerKind[]) {
    this.#kinds = kinds;
  }

  /** Resolves once every caller has had a response. From then on, its calls count. */
  async start(setup: CallerSetup): Promise<void> {
    const start = async (kind: CallerKind): Promise<void> => {
      const caller = await STARTS[kind](setup);
      const send = (): Promise<string> => caller.call(AbortSignal.timeout(CALL_TIMEOUT_MS));
      const what = `the first response to the ${kind} caller`;
      await pollUntil(() => send().then(Boolean), { what, timeoutMs: TIMEOUT_MS, everyMs: 250 });
      this.#callers.set(kind, caller);
      void this.#keepCalling(kind, send, setup.workspace);
    };
    await Promise.all(this.#kinds.map(start));
  }

  /** The kinds of caller that have no connection to the node. */
  notAt(host: string): readonly CallerKind[] {
    return this.#kinds.filter((kind) => !this.#callers.get(kind)?.usesNode(host));
  }

  /** The kinds of caller that have not reached any of the instances since `takeCalls`. */
  notUsing(ids: readonly string[]): readonly CallerKind[] {
    const calls = this.#calls.filter(({ instance }) => ids.includes(instance));
    return this.#kinds.filter((kind) => !calls.some((call) => call.kind === kind));
  }

  /** Marks the calls during `action`, which causes a failure and waits for its detection. */
  async detecting(action: () => Promise<void>): Promise<void> {
    this.#unaware = this.#kinds;
    await action();
    this.#unaware = [];
  }

  /** The same for a crash, which only the callers that cache their lookups may learn of late. */
  detectingCrash(kill: () => Promise<void>): Promise<void> {
    return this.detecting(async () => {
      await kill();
      await delay(CRASH_DETECTION_MS);
      this.#unaware = CACHING_KINDS;
      await delay(REFRESH_MS);
    });
  }

  /** Discards the calls of an incident's preparation, so that its counts begin with the fault. */
  async startCounting(): Promise<void> {
    await this.takeCalls();
  }

  /** Returns the calls since the last time, including those now in flight. */
  async takeCalls(): Promise<readonly MarkedCall[]> {
    await Promise.all(this.#inFlight.values());
    const calls = this.#calls;
    this.#calls = [];
    return calls;
  }

  async #keepCalling(kind: CallerKind, send: () => Promise<string>, workspace: Workspace) {
    for (;;) {
      const wasUnaware = this.#unaware.includes(kind);
      const inFlight = measure(kind, send);
      this.#inFlight.set(kind, inFlight);
      const call = await inFlight;
      const isWrong =
        call.problem === undefined && this.rightIds?.includes(call.instance) === false;
      const isBeforeDetection = wasUnaware || this.#unaware.includes(kind);
      this.#calls.push({ ...call, isWrong, isBeforeDetection });
      if (isWrong) workspace.note(`${kind} WRONG: ${call.instance}`);
      if (call.problem !== undefined) workspace.note(`${kind} FAILED: ${call.problem}`);
      await delay(PAUSE_MS);
    }
  }
}
