// A client process without error handling of its own. It calls a service at a fixed rate and prints
// a line for each call. A line on stdin requests `settled` once the calls now in flight complete;
// at the end of stdin it completes its calls and exits. Each route imports its own registry
// client, to start faster.
import { Agent } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import type * as Sdk from '../../../../src/client/sdk.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { pollUntil } from '../../poll.ts';
import { type Call, callService, instanceOf, measure } from '../calls.ts';
import { type Fetch, MIXED_WORKLOADS } from '../mixed-workloads.ts';
import type { CallerLine, CallerOptions } from '../protocol.ts';

type Options<Route> = CallerOptions & { readonly route: Route };
type Send = (method: string, signal: AbortSignal) => Promise<string>;

const PATH = '/charge';
/** For `balanced` and `all-clients`. On an overloaded host, more calls would only queue up. */
const MAX_IN_FLIGHT = 24;
/** The timeout of the first call to a proxy: after a connection reset, fetch may never settle. */
const PROBE_TIMEOUT_MS = 1000;

const caller = Number(process.argv[3]);
/** The calls in flight, each with its target instance if it is known. */
const inFlight = new Map<Promise<void>, string | undefined>();
let stopped = false;

const report = (line: CallerLine): void => void process.stdout.write(`${JSON.stringify(line)}\n`);

function start(
  kind: string,
  send: () => Promise<string>,
  { target, ...details }: Pick<Call, 'ageMs'> & { readonly target?: string } = {},
): void {
  const done = measure(kind, send, target).then((call) => {
    report({ kind: 'call', call: { ...call, ...details, caller } });
    inFlight.delete(done);
  });
  inFlight.set(done, target);
}

/** An open-loop load generator: it catches up after a delay. */
function atRate(perSecond: number, call: (sequence: number) => void): void {
  const startMs = monotonicMs();
  let made = 0;
  const callDue = (): void => {
    const due = stopped ? 0 : ((monotonicMs() - startMs) / 1000) * perSecond;
    while (made < due) call(made++);
  };
  setInterval(callDue, 1000 / perSecond);
}

async function byWatch(options: Options<'watch' | 'acknowledging-watch'>): Promise<void> {
  const { endpoints, applyMs = 0, callsPerSecond, timeoutMs } = options;
  /** The ports of the healthy instances, by id. */
  const ports = new Map<string, number>();
  const apply = ({ reset, changes }: Pick<WatchResponse__Output, 'reset' | 'changes'>): void => {
    if (reset) ports.clear();
    for (const { kind, instance } of changes) {
      if (instance?.service_name !== 'payment') continue;
      const { instance_id: id, status, port } = instance;
      if (kind === 'PUT' && status === 'HEALTHY') ports.set(id, port);
      else ports.delete(id);
    }
  };
  atRate(callsPerSecond, (sequence) => {
    const [id, port] = [...ports][sequence % ports.size] ?? [];
    if (id === undefined) return;
    const send = () => callService({ port, signal: AbortSignal.timeout(timeoutMs) });
    start('GET', send, { target: id });
  });
  if (options.route === 'watch') {
    const { FailoverWatch } = await import('../../harness/clients/failover-watch.ts');
    const { recordMessage } = await import('../../grpc-records.ts');
    const onMessage = (message: WatchResponse__Output): void => {
      apply(message);
      report({ kind: 'watched', message: recordMessage(message, monotonicMs()) });
    };
    // oxlint-disable-next-line no-new -- the watch lasts as long as the process
    new FailoverWatch({ endpoints, first: 0, onMessage });
    return;
  }
  const { RegistryClient, watch } = await import('../../../../src/client/index.ts');
  const { systemRuntime } = await import('../../../../src/programs/server/system-clock.ts');
  const client = new RegistryClient({ endpoints, runtime: systemRuntime });
  const selector = { services: ['payment'], healthy_only: true };
  const request = { selector, resumeToken: '', signal: new AbortController().signal };
  for await (const message of watch(client, { ...request, acknowledges: true })) {
    if (message.changes.length === 0 && !message.reset) continue;
    if (ports.size > 0) await delay(applyMs);
    apply(message);
    // Reading the next message acknowledges this one, so first finish calls to removed instances.
    await Promise.all([...inFlight].flatMap(([call, id = '']) => (ports.has(id) ? [] : [call])));
  }
}

const bodyOf = (method: string): string | undefined =>
  method === 'POST' ? '{"cents":995}' : undefined;

const fetchThrough =
  (proxy: string): Fetch =>
  (path, init) =>
    fetch(`http://${proxy}${path}`, init);

const byFetch =
  (send: Fetch): Send =>
  async (method, signal) => {
    const response = await send(PATH, { method, signal, body: bodyOf(method) ?? null });
    return instanceOf(response.status, await response.text());
  };

/** Callers 0 and 2 use fetch, 1 a keep-alive agent like axios, and 3 a connection per request. */
async function byProxy(proxy: string): Promise<Send> {
  const plain = byFetch(fetchThrough(proxy));
  const isServed = () => plain('GET', AbortSignal.timeout(PROBE_TIMEOUT_MS)).then(() => true);
  await pollUntil(isServed, { what: 'the proxy to have an instance', timeoutMs: 60_000 });
  if (caller % 2 === 0) return plain;
  const agent = new Agent({ keepAlive: caller === 1 });
  const [host, port] = proxy.split(':');
  return (method, signal) =>
    callService({ agent, host, port, path: PATH, method, signal }, bodyOf(method));
}

async function bySdk(
  endpoints: readonly string[],
  name: string,
  min: number,
  sdk?: string,
): Promise<Sdk.Service> {
  const { rollcall } = (await import(sdk ?? '../../../../src/client/sdk.js')) as typeof Sdk;
  const service = rollcall({ endpoints }).service(name);
  await service.ready({ min });
  return service;
}

async function balanced(options: Options<'balanced'>): Promise<void> {
  const { endpoints, proxy, sdk, callsPerSecond, timeoutMs } = options;
  const send = proxy
    ? await byProxy(proxy)
    : byFetch((await bySdk(endpoints, 'payment', 1, sdk)).fetch);
  atRate(callsPerSecond, (sequence) => {
    const method = sequence % 2 === 0 ? 'GET' : 'POST';
    if (inFlight.size >= MAX_IN_FLIGHT) return;
    start(method, () => send(method, AbortSignal.timeout(timeoutMs)));
  });
}

async function mixed({ endpoints, service, proxy }: Options<'mixed'>): Promise<void> {
  const routes = { SDK: (await bySdk(endpoints, service, 2)).fetch, proxy: fetchThrough(proxy) };
  for (const [route, send] of Object.entries(routes)) {
    for (const [name, { perSecond, request }] of Object.entries(MIXED_WORKLOADS)) {
      // No catching up, which would overload a busy host with large transfers.
      setInterval(() => {
        if (!stopped) start(`${name} (${route})`, () => request(send).then(() => ''));
      }, 1000 / perSecond);
    }
  }
}

async function allClients(options: Options<'all-clients'>): Promise<void> {
  const { endpoints, sdk, xdsEndpoints, callsPerSecond, timeoutMs } = options;
  const { xdsCaller } = await import('../xds-caller.ts');
  const [service, viaProxy, viaXds] = await Promise.all([
    bySdk(endpoints, 'payment', 1, sdk),
    byProxy(options.proxy),
    xdsCaller(xdsEndpoints, 'grpc.payment.default', timeoutMs),
  ]);
  const viaSdk = byFetch(service.fetch);
  // Unlike `atRate`, this neither catches up nor queues calls: either overloads a busy host.
  setInterval(() => {
    if (stopped || inFlight.size >= MAX_IN_FLIGHT) return;
    const { ageMs } = service.freshness;
    start('SDK', () => viaSdk('POST', AbortSignal.timeout(timeoutMs)), { ageMs });
    start('proxy', () => viaProxy('POST', AbortSignal.timeout(timeoutMs)));
    start('xDS', viaXds);
  }, 1000 / callsPerSecond);
}

process.stdin.on('data', () => {
  void Promise.all(inFlight.keys()).then(() => report({ kind: 'settled' }));
});
process.stdin.once('end', () => {
  stopped = true;
  void Promise.all(inFlight.keys()).then(() => process.stdout.write('', () => process.exit(0)));
});
const options = JSON.parse(process.argv[2] ?? '') as CallerOptions;
if (options.route === 'balanced') await balanced(options);
else if (options.route === 'mixed') await mixed(options);
else if (options.route === 'all-clients') await allClients(options);
else await byWatch(options);
