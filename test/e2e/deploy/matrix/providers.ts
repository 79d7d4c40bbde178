// The ways to run the service of a cell, each with and without Rollcall.
import { join } from 'node:path';
import { IMAGE } from '../../../support/docker/image.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { PrivateEngine } from '../../interop/docker/private-engine.ts';
import { installedCommands } from './isolation.ts';

export const NETWORK = 'matrix';
export const SUBNET = '10.99.0';
export const engine = new PrivateEngine('docker');
const SERVER = join(repositoryRoot(), 'build/test/e2e/deploy/matrix/programs/server.js');

export interface Spec {
  /** Undefined for the control, which runs without Rollcall. */
  readonly service: string | undefined;
  readonly host: string;
  readonly version: string;
  /** A candidate for the one active instance, with the default restart timeout. */
  readonly isActive?: boolean;
  /** Its port or its check is wrong. */
  readonly isBroken?: boolean;
}

export interface Program extends Disposable {
  /** Resolves once it has exited. */
  stop(): Promise<unknown>;
  output?(): string;
}

export interface Provider {
  /** The first three octets of its addresses. */
  readonly subnet: string;
  readonly hasElection?: true;
  /** The endpoint that a deployment polls, instead of running `rollcall instances --wait`. */
  readonly readinessPath?: string;
  start(spec: Spec): Promise<Program>;
}

function spawn(command: readonly string[]): Promise<Program> {
  const program = new SpawnedProgram(command);
  return Promise.resolve({
    stop() {
      program.kill('SIGTERM');
      return program.exited();
    },
    output: () => program.output,
    [Symbol.dispose]: () => program.killTree(),
  });
}

const run = (more: readonly string[]): Provider => ({
  subnet: '127.0.1',
  hasElection: true,
  start({ service, host, version, isActive, isBroken }) {
    const server = [process.execPath, SERVER, host];
    if (service === undefined) return spawn(server);
    const address = `--host ${host} --port ${isBroken ? 8081 : 8080}`;
    const mode = isActive ? '--single' : '--restart-timeout 30s';
    const flags = `run --service ${service} ${address} --version ${version} ${mode}`;
    return spawn(cliCommand(flags, ...more, '--', ...server));
  },
});

const sdk: Provider = {
  subnet: '127.0.1',
  hasElection: true,
  start({ service, host, version, isActive, isBroken }) {
    const options = {
      version,
      ...(isActive && { isActive }),
      ...(isBroken && { check: '/wrong' }),
    };
    const registration = service === undefined ? [] : [service, JSON.stringify(options)];
    return spawn([process.execPath, SERVER, host, ...registration]);
  },
};

const container: Provider = {
  subnet: SUBNET,
  async start({ service, host, version, isBroken }) {
    const labels = Object.entries({
      service,
      version,
      port: isBroken ? 8081 : 8080,
      'restart-timeout': '30s',
      'stop-signal': 'SIGTERM',
    }).map(([name, value]) => `--label=rollcall.${name}=${value}`);
    // The image has only BusyBox.
    const mounts = [process.execPath, SERVER, '/usr/lib', '/lib', '/lib64'].map(
      (path) => `--volume=${path}:${path.replace(SERVER, '/server.mjs')}:ro`,
    );
    const script = `trap 'exit 0' TERM; ${process.execPath} /server.mjs & wait`;
    const id = await engine.cli(
      ...`run --detach --network=${NETWORK} --ip=${host}`.split(' '),
      ...mounts,
      ...(service === undefined ? [] : [...labels, '--stop-signal=SIGCONT']),
      IMAGE,
      'sh',
      '-c',
      script,
    );
    // The suite removes all containers after each scenario.
    return { stop: () => engine.cli('stop', id), [Symbol.dispose]: () => undefined };
  },
};

const spring: Provider = {
  subnet: '127.0.1',
  readinessPath: '/actuator/health/readiness',
  start({ service, host, version, isBroken }) {
    const properties = [
      `server.address=${host}`,
      `spring.application.name=${service}`,
      `rollcall.enabled=${service !== undefined}`,
      `rollcall.instance.version=${version}`,
      'rollcall.instance.restart-timeout=80s',
      isBroken ? 'rollcall.instance.check-path=/wrong' : 'rollcall.instance.check-actuator=true',
    ];
    return spawn([...installedCommands().spring, ...properties.map((one) => `--${one}`)]);
  },
};

export const PROVIDERS: Readonly<Record<string, Provider>> = {
  run: run([]),
  'run --check': run(['--check', 'http:/']),
  SDK: sdk,
  container,
  Spring: spring,
};
