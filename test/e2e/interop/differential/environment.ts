// The servers of the differential suite: back ends, HAProxy and `rollcall proxy` in front of them.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RegistryClient } from '../../../../src/client/index.ts';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { closing } from '../../../support/disposable.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { ProcessCluster } from '../../../support/process-cluster.ts';
import { ProxyProcess } from '../../../support/proxy-process.ts';
import { compiled, repositoryRoot } from '../../../support/repository-root.ts';

const BACKENDS = ['node', 'python-10', 'python-11', 'nginx'] as const;
export type Backend = (typeof BACKENDS)[number];

/** The ports that lead to one back end. */
export interface Paths {
  readonly backend: Backend;
  readonly direct: number;
  readonly haproxy: number;
  readonly rollcall: number;
}

export const PROGRAMS = join(repositoryRoot(), 'test/e2e/interop/differential/programs');
const ENVIRONMENT = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };

export class Environment implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'rollcall-differential-'));
  readonly #cluster: ProcessCluster;
  readonly #children: ChildProcess[] = [];
  readonly #proxies: ProxyProcess[] = [];

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  async startBackends(): Promise<readonly Paths[]> {
    const direct = await freePorts(BACKENDS.length);
    const haproxy = await freePorts(BACKENDS.length);
    const [node = 0, python10 = 0, python11 = 0, nginx = 0] = direct;
    const nodeProgram = compiled('test/e2e/interop/differential/programs/backend.ts');
    const pythonProgram = join(PROGRAMS, 'backend.py');
    const content = Array.from({ length: 40_000 }, (_, line) => `line ${line}\n`).join('');
    writeFileSync(join(this.directory, 'file.txt'), content);
    writeFileSync(join(this.directory, 'nginx.conf'), nginxConfig(nginx));
    writeFileSync(join(this.directory, 'haproxy.cfg'), haproxyConfig(haproxy, direct));
    const services = BACKENDS.flatMap((name) => ['--service', name, '--listen', '127.0.0.1:0']);
    await Promise.all([
      this.start([process.execPath, nodeProgram, `${node}`], node),
      this.start(['python3', pythonProgram, `${python10}`, '1.0'], python10),
      this.start(['python3', pythonProgram, `${python11}`, '1.1'], python11),
      this.start(['nginx', '-e', 'stderr', '-p', this.directory, '-c', 'nginx.conf'], nginx),
      this.start(['haproxy', '-db', '-f', 'haproxy.cfg'], haproxy.at(-1) ?? 0),
      ...BACKENDS.map((name, at) => this.register(name, direct.slice(at, at + 1))),
    ]);
    const { addresses } = await this.startProxy(['--http', ...services]);
    return BACKENDS.map((backend, at) => ({
      backend,
      direct: direct[at] ?? 0,
      haproxy: haproxy[at] ?? 0,
      rollcall: Number(addresses[at]?.split(':')[1]),
    }));
  }

  /** Starts a server and waits until it accepts connections. */
  async start([command = '', ...args]: readonly string[], port: number): Promise<void> {
    const child = spawn(command, args, { cwd: this.directory, env: ENVIRONMENT, stdio: 'ignore' });
    await once(child, 'spawn').catch(() => {
      throw new Error(`${command} is missing: run test/e2e/interop/differential/install-tools.sh`);
    });
    this.#children.push(child);
    await pollUntil(() => accepts(port), { what: `${command} to listen`, timeoutMs: 60_000 });
  }

  async register(service: string, ports: readonly number[]): Promise<void> {
    const { endpoints } = this.#cluster;
    using client = closing(new RegistryClient({ endpoints, runtime: processRuntime }));
    const instances = ports.map((port) => {
      const ids = { service_name: service, instance_id: `${service}-${port}` };
      return { ...ids, host: '127.0.0.1', port, ttl_ms: 3_600_000 };
    });
    await client.registerBatch({ instances, request_id: `register-all-of-${service}` });
  }

  async startProxy(options: readonly string[]): Promise<ProxyProcess> {
    const proxy = await ProxyProcess.start(this.#cluster.endpoints, options);
    this.#proxies.push(proxy);
    return proxy;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) child.kill('SIGKILL');
    await Promise.all(this.#proxies.map((proxy) => proxy.end('SIGKILL')));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

async function accepts(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.destroy();
  return true;
}

const nginxConfig = (port: number): string => `
daemon off;
master_process off;
user root;
pid nginx.pid;
events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ')}
  large_client_header_buffers 8 128k;
  client_max_body_size 0;
  server {
    listen 127.0.0.1:${port};
    root .;
    location /file.txt { gzip on; gzip_types text/plain; }
    location /refuse { client_max_body_size 1; return 413; }
    location / {
      add_header X-Test $http_x_test;
      add_trailer X-Method $arg_trailer;
      return 200 "$request $http_host $http_x_test $http_cookie $http_content_length";
    }
  }
}
`;

const haproxyConfig = (ports: readonly number[], backends: readonly number[]): string => `
global
  nbthread 1
  maxconn 200
  tune.bufsize 262144
defaults
  mode http
  timeout connect 2s
  timeout client 20s
  timeout server 20s
${ports.map((port, at) => `listen l${at}\n  bind 127.0.0.1:${port}\n  server s 127.0.0.1:${backends[at]}`).join('\n')}
`;
