// The conformance driver of the Node SDK; see ../driver.ts.
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { rollcall } from '../../../../../src/client/sdk.ts';
import { messageOf } from '../../../../../src/shared/lib/errors.ts';
import type { Arguments, Results } from '../driver.ts';

type Op = Exclude<keyof Results, 'waitHealthy'>;

const log = (...parts: unknown[]): void => void process.stderr.write(`${JSON.stringify(parts)}\n`);
const client = rollcall({ logger: { info: log, warn: log } });
let me: Awaited<ReturnType<typeof client.register>>;
let watched: ReturnType<typeof client.service>;
let held: Disposable;

const commands: Record<Op, (args: Arguments) => unknown> = {
  async register({ service = '', port: _port, checkHost, ...fields }) {
    const server = createServer((_, response) => setTimeout(() => response.end('node'), 20));
    const check = checkHost && { check: { http: '/healthz', host: checkHost } };
    me = await client.register(service, server.listen(0, '127.0.0.1'), { ...fields, ...check });
  },
  state: () => ({ id: me.id, generation: Number(me.generation), fenced: me.signal.aborted }),
  setDraining: () => me.status('draining'),
  deregister: async () => (await me.leave()).pending === 0,
  watch({ service = '', ttlMs: _ttlMs, ...filter }) {
    watched = client.service(service, { ...filter, policy: 'random' });
  },
  list: () => watched.instances.map(({ id }) => id).toSorted(),
  sample() {
    const counts: Record<string, number> = {};
    for (let picks = 0; picks < 4000; picks++) {
      using target = watched.pick();
      counts[target.port] = (counts[target.port] ?? 0) + 1;
    }
    return counts;
  },
  hold: () => void (held = watched.pick()),
  release: () => held[Symbol.dispose](),
  async get() {
    using target = watched.pick();
    return await (await fetch(target.url('/'), { headers: { connection: 'close' } })).text();
  },
  async call({ method = 'GET', path = '/', timeoutMs }) {
    const response = await watched.fetch(path, {
      method,
      ...(method === 'POST' && { body: 'x' }),
      ...(timeoutMs !== undefined && { signal: AbortSignal.timeout(timeoutMs) }),
    });
    return { status: response.status, body: await response.text() };
  },
  start({ service = '', method = 'GET', path = '/' }) {
    const response = client.service(service).fetch(path, { method });
    response.then((one) => one.text()).catch(log);
  },
  async ready({ service = '' }) {
    watched = client.service(service);
    await watched.ready({ signal: AbortSignal.timeout(5000) }).catch(() => watched.pick());
  },
  reportHeld() {
    let last = 0;
    setInterval(() => {
      const count = watched.heldRequests;
      if (count !== last) log(`holding ${count}`);
      last = count;
    }, 5).unref();
  },
  close: () => client.close(),
};

for await (const line of createInterface(process.stdin)) {
  const { op, ...args } = JSON.parse(line) as Arguments & { op: Op };
  try {
    process.stdout.write(`${JSON.stringify({ result: await commands[op](args) })}\n`);
  } catch (error) {
    process.stdout.write(`${JSON.stringify({ error: messageOf(error) })}\n`);
  }
}
