// npm run suite -- readme: the README's first steps, the tours of docs/start.md, and client.mjs of
// the SDK reference. They run as written except for their ports, and those that register run twice
// in a row on one cluster.
import assert from 'node:assert/strict';
import { aroundAll } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { installGrpcurl } from '../../../support/conda.ts';
import { tempDir } from '../../../support/disposable.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { scenario } from '../../../support/scenario.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { codeBlock } from '../../interop/clients/installation.ts';
import { withCluster } from '../install/dev-cluster.ts';
import { assertResembles, README, stepsOf, TOURS } from './transcript.ts';

/** The chaos suite's exit code if the host was too busy for a verdict. */
const INCONCLUSIVE = 3;
const TWICE = [1, 2];
const cwd = repositoryRoot();

let env: NodeJS.ProcessEnv;
/** The free port that replaces each documented one. */
let ports: Readonly<Record<string, number | undefined>>;

aroundAll(async (runScenarios) => {
  using data = tempDir('readme');
  const [proxy, files, hello] = await freePorts(3);
  const use = (endpoint: string): Promise<void> => {
    const base = Number(endpoint.split(':')[1]);
    ports = {
      7400: base,
      7402: base + 2,
      7410: base + 10,
      7420: base + 20,
      8000: proxy,
      8081: files,
      8082: hello,
    };
    // npx would add its warnings about the host's .npmrc to each command's output.
    env = { ROLLCALL_ENDPOINTS: endpoint, npm_config_loglevel: 'error' };
    return runScenarios();
  };
  await withCluster(cwd, use, ['--data-dir', data.path]);
});

const example = (page: string, text: string): string =>
  codeBlock(page, text).replaceAll(/\b\d{4}\b/g, (port) => String(ports[port] ?? port));
const terminal = (line: string): SpawnedProgram =>
  new SpawnedProgram(['bash', '-c', line], { cwd, env });
const node = (code: string): SpawnedProgram =>
  new SpawnedProgram([process.execPath, '--input-type=module', '--eval', code], { cwd, env });

async function outputOf(line: string): Promise<string> {
  using program = terminal(line);
  assert.equal(await program.exited(), 0, program.output);
  return program.output;
}

async function pressCtrlC(program: SpawnedProgram): Promise<void> {
  program.killGroup('SIGINT');
  await program.exited();
}

async function assertDeregistered(service: string): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${ports[7402]}/v1/services/${service}/instances`);
  assert.match(await response.text(), /"instances":\[\]/);
}

scenario('first steps', async () => {
  const steps = stepsOf(README, '$ npx rollcall register');
  for (const { command, output } of steps) assert.equal(await outputOf(command), output);
  await outputOf('npx rollcall deregister payment-1');
  return `${steps.length} commands print what the README shows`;
});

// The compose suite starts the cluster of this section in containers.
scenario('status and a raw gRPC watch', async () => {
  const status = defined(stepsOf(TOURS, 'rollcall status').at(-1), 'a command');
  const endpoints = [7400, 7410, 7420].map((port) => `127.0.0.1:${ports[port]}`).join();
  assertResembles(await outputOf(`${status.command} --wait 60 --endpoints ${endpoints}`), status);
  const [register] = stepsOf(README, '$ npx rollcall register');
  const [watch] = stepsOf(TOURS, '$ grpcurl');
  assert(register !== undefined && watch !== undefined);
  await outputOf(register.command);
  const command = watch.command.replace('7400', String(ports[7400]));
  using watcher = terminal(`${installGrpcurl()}/${command}`);
  await watcher.prints('membershipIndex');
  assertResembles(watcher.output, watch);
  await outputOf('npx rollcall deregister payment-1');
  await watcher.prints('REMOVE');
  return 'grpcurl gets the state and then a change, with the files in proto';
});

scenario('chaos run', async (context) => {
  const step = defined(stepsOf(TOURS, 'npm run chaos')[0], 'a command');
  using program = new SpawnedProgram(['bash', '-c', step.command], { cwd });
  const status = await program.exited(240_000);
  if (status === INCONCLUSIVE) return context.skip(`inconclusive: ${program.output.slice(-500)}`);
  assert.equal(status, 0, program.output);
  assertResembles(program.output, step);
  return /^fail-over.*/m.exec(program.output)?.[0] ?? '';
});

scenario('register and watch', async () => {
  const [register = '', watch = '', curl = ''] = example(TOURS, 'rollcall watch').split('\n');
  for (const _ of TWICE) {
    using instance = terminal(register);
    await instance.prints('registered payment');
    using watcher = terminal(watch);
    await watcher.prints('payment-1');
    assert.match(await outputOf(curl), /payment-1/);
    await pressCtrlC(instance);
    await watcher.prints('payment-1', 2);
    await assertDeregistered('payment');
    await pressCtrlC(watcher);
  }
  return 'the watch and curl find the instance, and Ctrl-C deregisters it';
});

scenario('a program in any language', async () => {
  const [run = '', listen = '', curl = ''] = example(TOURS, 'rollcall run').split('\n');
  for (const _ of TWICE) {
    using server = terminal(run);
    await server.prints('registered files');
    using proxy = terminal(listen);
    await proxy.prints(`127.0.0.1:${ports[8000]}`);
    assert.match(await outputOf(curl), /README\.md/);
    await pressCtrlC(server);
    await assertDeregistered('files');
    await pressCtrlC(proxy);
  }
  return 'curl reaches the program through the proxy';
});

scenario('hello.mjs', async () => {
  for (const _ of TWICE) {
    using program = node(example(TOURS, 'rollcall.register('));
    await program.until('the response', () => /^hello$/m.test(program.output));
    await pressCtrlC(program);
    await assertDeregistered('hello');
  }
  return 'the program calls itself by name';
});

scenario('client.mjs', async () => {
  const results = new Set<string | undefined>();
  for (const _ of TWICE) {
    using program = node(example('reference/sdk.md', 'registry.Register('));
    await program.prints('generation');
    results.add(/generation \d+/.exec(program.output)?.[0]);
    await program.prints('payment-9', 2);
    await assertDeregistered('payment');
  }
  assert.equal(results.size, 2, 'the second run is a new registration');
  return 'each run registers the instance, and sees it expire';
});
