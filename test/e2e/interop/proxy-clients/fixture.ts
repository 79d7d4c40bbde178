// nginx, Tomcat and uvicorn, the proxies in front of them, and one process of each client.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { Environment } from '../differential/environment.ts';
import { type Client, type ClientName, CLIENTS, startClient } from './clients.ts';
import { expectOutcomes, type Path, record, type Recording } from './comparison.ts';
import { EXCHANGES, writeFiles } from './exchanges.ts';
import { installProxyTools, PROGRAMS, type Tools } from './installation.ts';

export const SERVERS = ['uvicorn', 'tomcat', 'nginx'] as const;
export type Server = (typeof SERVERS)[number];

export const MODES = { '--http': ['--http'], TCP: [] } as const;
export type Mode = keyof typeof MODES;

export interface Fixture extends AsyncDisposable {
  readonly tools: Tools;
  readonly endpoints: readonly string[];
  readonly environment: Environment;
  /** The directory of the files to upload. */
  readonly files: string;
  /** The address of the proxy that routes by host name. */
  readonly router: string;
  client(name: ClientName): Client;
  /** The command of another instance, to run in the directory of `environment`. */
  command(server: Server, port: number): readonly string[];
  /** Without a mode, the direct path. */
  path(server: Server, mode?: Mode): Path;
  /** The results of all exchanges without the proxy. */
  direct(name: ClientName, server: Server): Promise<Recording>;
}

export const pathTo = (authority: string, mode?: Mode): Path =>
  mode === '--http' ? { authority, isHttp: true } : { authority };

export async function startFixture(): Promise<Fixture> {
  await using resources = new AsyncDisposableStack();
  const tools = await installProxyTools();
  const cluster = resources.use(await ProcessCluster.start({ nodes: 1 }));
  const environment = resources.use(new Environment(cluster));
  const { directory } = environment;
  const files = join(directory, 'files');
  writeFiles(files);
  const ports = await freePorts(SERVERS.length);
  const portOf = (server: Server): number => defined(ports[SERVERS.indexOf(server)], server);
  const command = (server: Server, port: number): readonly string[] => {
    if (server === 'uvicorn') return [tools.python, join(PROGRAMS, 'server.py'), `${port}`];
    if (server === 'tomcat') return [...tools.java, 'Server', `${port}`];
    writeFileSync(join(directory, `${port}.conf`), nginxConfig(port, portOf('uvicorn')));
    return [tools.nginx, '-e', 'stderr', '-p', directory, '-c', `${port}.conf`];
  };
  await Promise.all([
    ...SERVERS.map((server) => environment.start(command(server, portOf(server)), portOf(server))),
    ...SERVERS.map((server) => environment.register(server, [portOf(server)])),
    environment.register('payment', [portOf('uvicorn')]),
  ]);
  const services = SERVERS.flatMap((name) => ['--service', name, '--listen', '127.0.0.1:0']);
  const [http, tcp, router] = await Promise.all([
    environment.startProxy(['--http', ...services]),
    environment.startProxy(services),
    environment.startProxy(['--http', '--listen', '127.0.0.1:0']),
  ]);
  const path = (server: Server, mode?: Mode): Path => {
    if (mode === undefined) return pathTo(`127.0.0.1:${portOf(server)}`);
    const { addresses } = mode === 'TCP' ? tcp : http;
    return pathTo(defined(addresses[SERVERS.indexOf(server)], server), mode);
  };
  const clients = new Map(CLIENTS.map((name) => [name, resources.use(startClient(name, tools))]));
  const client = (name: ClientName): Client => defined(clients.get(name), name);
  const recordings = new Map<string, Promise<Recording>>();
  const owned = resources.move();
  return {
    tools,
    endpoints: cluster.endpoints,
    environment,
    files,
    router: defined(router.addresses[0], 'the address of the router'),
    client,
    command,
    path,
    direct: (name, server) =>
      recordings.getOrInsertComputed(`${name} ${server}`, async () => {
        const recording = await record(client(name), path(server), EXCHANGES, files);
        expectOutcomes(recording, EXCHANGES);
        return recording;
      }),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** Serves files, redirects and errors itself, and passes the other routes to `application`. */
const nginxConfig = (port: number, application: number): string => `
daemon off;
master_process off;
user root;
pid ${port}.pid;
events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ')}
  client_max_body_size 0;
  keepalive_timeout 1h;
  lingering_timeout 30s;
  absolute_redirect off;
  server {
    listen 127.0.0.1:${port};
    root .;
    location /files/ { gzip on; gzip_types text/plain; }
    location /missing {}
    location /redirect { return 302 /echo; }
    location /status/204 { return 204; }
    location /status/413 { client_max_body_size 1; }
    location /status/500 { return 500; }
    location / {
      proxy_pass http://127.0.0.1:${application};
      proxy_buffering off;
      proxy_buffer_size 16k;
      proxy_buffers 4 16k;
      proxy_set_header Host $http_host;
    }
    location /socket {
      proxy_pass http://127.0.0.1:${application};
      proxy_set_header Upgrade $http_upgrade;
      proxy_set_header Connection upgrade;
    }
  }
}
`;
