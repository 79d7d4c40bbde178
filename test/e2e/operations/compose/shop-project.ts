// An ordinary Compose project, and its conversion as in docs/guides/compose.md. In the network `front`,
// nginx calls `api`. In the internal network `back`, that calls `payment` on the same port, and `cache`.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { commandsOf } from '../../../support/harness/runbook.ts';
import type { PrivateProject } from './private-projects.ts';
import { Caller, type Totals } from './readme-example.ts';
import type { Shell } from './trial.ts';

const PROVIDERS = ['api', 'payment', 'cache'] as const;
export type Provider = (typeof PROVIDERS)[number];
const NODE_IMAGE = 'node:26-bookworm-slim';
export const PUBLISHED_PORT = 18_080;
const PORTS = { api: 8080, payment: 8080, cache: 6379 };
const NETWORKS = { api: ['front', 'back'], payment: ['back'], cache: ['back'] };

const FILES = {
  'nginx.conf':
    'server { location / { proxy_set_header Host $host; proxy_pass http://api:8080; } }',
  // It shuts down gracefully.
  'api.cjs': `const { text } = require('node:stream/consumers');
const routes = {
  '/api': () => require('node:timers/promises').setTimeout(50, process.argv[2]),
  '/host': async (request) => request.headers.host,
  '/payment': async () => {
    const response = await fetch('http://payment:8080/', { method: 'POST' });
    if (!response.ok) throw new Error(await response.text());
    return response.text();
  },
  '/cache': async () => (await text(require('node:net').connect(6379, 'cache'))) || Promise.reject(new Error('empty')),
};
const server = require('node:http').createServer(async (request, response) => {
  const [status, body] = await routes[request.url](request).then((one) => [200, one], (error) => [502, (error.cause ?? error).message]);
  response.writeHead(status, server.listening ? {} : { connection: 'close' }).end(body);
}).listen(8080);
process.on('SIGTERM', () => server.close(() => process.exit()));`,
  // These two have no shutdown code.
  'payment.cjs': `require('node:http').createServer((_, response) => setTimeout(() => response.end(process.argv[2]), 50)).listen(8080);`,
  'cache.cjs': `require('node:net').createServer((socket) => setTimeout(() => socket.end(process.argv[2]), 50, socket.on('error', () => {}))).listen(6379);`,
  // Reports the first request that the name `payment` accepts.
  'early.cjs': `const call = () => fetch('http://payment:8080/', { method: 'POST' }).then(
  (response) => console.log('first request: ' + response.status),
  ({ cause }) => (/^(getaddrinfo|connect|UND_ERR_CONNECT_TIMEOUT)$/.test(cause.syscall ?? cause.code) ? setTimeout(call, 20) : console.log('first request: ' + cause)));
call(); setInterval(() => {}, 1e6);`,
};

const program = (command: string, networks: readonly string[]): object => ({
  image: NODE_IMAGE,
  command: `node ${command}`,
  init: true,
  volumes: ['.:/app:ro', './rollcall/examples/compose:/examples:ro'],
  networks,
});

export class Shop {
  readonly shell: Shell;
  /** The version that each provider returns. */
  readonly tags: Record<Provider, string> = { api: 'v0', payment: 'v0', cache: 'v0' };
  /** Keys that replace those of a service. */
  readonly changes: Record<string, object> = {};
  readonly #project: PrivateProject;
  readonly #callers: Readonly<Record<Provider, Caller>>;
  #version = 0;

  constructor(project: PrivateProject) {
    const { shell, directory } = project;
    this.#project = project;
    this.shell = shell;
    const callerOf = (name: Provider): Caller => new Caller(shell, `to-${name}`);
    this.#callers = {
      api: callerOf('api'),
      payment: callerOf('payment'),
      cache: callerOf('cache'),
    };
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(directory, name), text);
  }

  /** The conversion changes only the entries of the providers, and adds the `include`. */
  write({ isConverted = true } = {}): void {
    const guide = parse(commandsOf('compose', 'convert'));
    const services: Record<string, object> = {
      web: {
        image: 'nginx:1.28-alpine',
        volumes: ['./nginx.conf:/etc/nginx/conf.d/default.conf:ro'],
        networks: ['front'],
        depends_on: { api: { condition: 'service_healthy' } },
      },
      early: program('/app/early.cjs', ['back']),
    };
    for (const name of PROVIDERS) {
      const [port, networks] = [PORTS[name], NETWORKS[name]];
      const ports = name === 'api' ? [`127.0.0.1:${PUBLISHED_PORT}:${port}`] : [];
      const server = {
        ...program(`/app/${name}.cjs ${this.tags[name]}`, networks),
        restart: 'unless-stopped',
        ...(name === 'api' && {
          healthcheck: { test: `bash -c '</dev/tcp/127.0.0.1/${port}'`, interval: '5s' },
        }),
      };
      const command = guide.services.payment.command.replace('payment', name).replace('8080', port);
      services[`to-${name}`] = program(`/examples/caller.mjs http://web/${name}`, ['front']);
      services[name] = isConverted
        ? { ...guide.services.payment, command, networks, ports }
        : { ...server, ports };
      if (isConverted)
        services[`${name}-app`] = {
          ...server,
          expose: [port],
          labels: { 'rollcall.service': name },
        };
    }
    for (const [name, keys] of Object.entries(this.changes))
      services[name] = { ...services[name], ...keys };
    const networks = { front: {}, back: { internal: true } };
    const include = isConverted ? guide.include : [];
    this.#project.define(JSON.stringify({ include, services, networks }));
  }

  /** Gives the provider a new version, and runs the command that deploys it. */
  deploy(name: Provider, command: string): Promise<string> {
    this.tags[name] = `v${++this.#version}`;
    this.write();
    return this.shell(command);
  }

  /** Waits until each provider's version responds. Returns the totals since the previous call. */
  async served(): Promise<Totals> {
    const all = await Promise.all(
      PROVIDERS.map((name) => this.#callers[name].until(this.tags[name])),
    );
    return all.reduce(sumOf);
  }

  /** Runs a script in the network stack of a service's container. */
  async from(service: string, script: string): Promise<string> {
    writeFileSync(join(this.#project.directory, 'script.mjs'), script);
    const network =
      service === 'host' ? service : `container:$(docker compose ps -q ${service} | head -n 1)`;
    const run = `docker run --rm --network ${network} -v "$PWD:/app:ro" ${NODE_IMAGE}`;
    return (await this.shell(`${run} node /app/script.mjs`)).trim();
  }
}

export const sumOf = (one: Totals, other: Totals): Totals => ({
  sent: one.sent + other.sent,
  failed: one.failed + other.failed,
  gapMs: Math.max(one.gapMs, other.gapMs),
});
