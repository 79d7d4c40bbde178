// CoreDNS on one core, serving the same records from a zone file and its cache. Built from its Go
// module with the required plugins.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from '../../test/support/poll.ts';
import { freePorts } from '../../test/support/free-ports.ts';
import { buildGo } from './go-program.ts';
import { dnsService } from './payload.ts';
import type { Target } from './target.ts';

const version = '1.15.0';
const module = 'github.com/coredns/coredns';
const plugins = ['bind', 'cache', 'file'].map((name) => `import _ "${module}/plugin/${name}"`);
const main = `package main

import "${module}/coremain"
${plugins.join('\n')}

func main() { coremain.Run() }
`;

function zoneFile(): string {
  const names = dnsService.hosts.map((_, at) => `instance-${at}.${dnsService.domain}.`);
  return [
    `${dnsService.domain}. 3600 IN SOA ns admin 1 7200 3600 1209600 5`,
    ...dnsService.hosts.map((host) => `${dnsService.domain}. 5 IN A ${host}`),
    ...names.map((name) => `${dnsService.domain}. 5 IN SRV 0 100 ${dnsService.port} ${name}`),
    ...names.map((name, at) => `${name} 5 IN A ${dnsService.hosts[at]}`),
    '',
  ].join('\n');
}

const unsupported = (): never => {
  throw new Error('CoreDNS only serves DNS queries');
};

export async function startCoreDns(): Promise<Target> {
  const directory = mkdtempSync(join(tmpdir(), 'coredns-peer-'));
  const built = buildGo({ name: 'coredns', module, version, main });
  const [port = 0] = await freePorts(1);
  writeFileSync(join(directory, 'zone'), zoneFile());
  const rules = `${dnsService.domain}:${port} {\n  bind 127.0.0.1\n  cache\n  file zone\n}\n`;
  writeFileSync(join(directory, 'Corefile'), rules);
  const log = join(directory, 'log');
  const file = openSync(log, 'a');
  const child: ChildProcess = spawn(built, ['-conf', 'Corefile'], {
    cwd: directory,
    env: { ...process.env, GOMAXPROCS: '1' },
    stdio: ['ignore', file, file],
  });
  closeSync(file);
  const readLog = (): string => readFileSync(log, 'utf8');
  await pollUntil(() => readLog().includes('CoreDNS-'), {
    what: 'CoreDNS',
    timeoutMs: 20_000,
    explain: readLog,
  });
  const pid = defined(child.pid, 'the pid of CoreDNS');
  return {
    name: 'coredns',
    version,
    addresses: [],
    leader: async () => undefined,
    pids: () => [pid],
    positionsPerRegistration: 0,
    position: unsupported,
    register: unsupported,
    list: unsupported,
    watch: unsupported,
    leases: unsupported,
    kill: unsupported,
    restart: unsupported,
    dnsServer: async () => ({ address: `127.0.0.1:${port}`, pid }),
    stop: async () => {
      const ended = once(child, 'exit');
      child.kill('SIGTERM');
      await ended;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
