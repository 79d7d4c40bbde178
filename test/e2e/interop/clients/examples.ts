// Runs the programs of the documentation.
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';
import { Driver } from './driver.ts';
import { Fixture, type Scenario, type Setup } from './fixture.ts';
import { codeBlock, PROGRAMS } from './installation.ts';
import { installProtoc, shell } from './toolchain.ts';

async function compile({ goModule }: Setup, name: string, code: string): Promise<string[]> {
  const directory = join(goModule, name);
  mkdirSync(directory);
  writeFileSync(join(directory, 'main.go'), code);
  await shell(directory, 'go build -o main');
  return [join(directory, 'main')];
}

async function outputOf(command: readonly string[], env: NodeJS.ProcessEnv): Promise<string> {
  using program = new SpawnedProgram(command, { env });
  assert.equal(await program.exited(), 0, program.output);
  return program.output;
}

export const guides: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const [port = 0] = await freePorts(1);
  const env = { ...fixture.env, PORT: String(port) };
  const code = (page: string, text: string): string =>
    codeBlock(`guides/${page}.md`, text).replaceAll('8080', env.PORT);
  const python = join(setup.python, 'python');
  const callers = [
    await compile(setup, 'caller', code('go', 'Transport(')),
    [python, '-c', code('python', 'watch(')],
  ];
  const servers = [
    await compile(setup, 'server', code('go', 'Register(')),
    [python, '-c', code('python', 'register(')],
    [python, join(repositoryRoot(), 'examples/fastapi/main.py')],
  ];
  using watcher = new Driver('go', [join(setup.goModule, 'driver')], env);
  await watcher.send('watch', { service: 'payment' });
  for (const command of servers) {
    using server = new SpawnedProgram(command, { env });
    await server.until('an instance', async () => (await watcher.send('list')).length === 1);
    const [id = ''] = await watcher.send('list');
    for (const caller of callers) assert.match(await outputOf(caller, env), /paid/);
    await watcher.send('hold');
    server.kill('SIGTERM');
    await watcher.lists([]);
    await fixture.drainWaitsFor(id, 1);
    assert.match(await bodyOf(port, '/'), /paid/);
    await watcher.send('release');
    // uvicorn raises the signal again.
    assert.match(String(await server.exited()), /^(0|SIGTERM)$/, server.output);
  }
};

export const stubs: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const { goModule, python } = setup;
  const code = (text: string): string =>
    codeBlock('reference/grpc.md', text).replace('127.0.0.1:7400', fixture.first.clientAddress);
  await shell(goModule, code('--go_out') + code('grpc_tools'), ...(await installProtoc()), python);
  // The stubs must load beside the client's own messages.
  const go = code('package main').replace('import (', 'import (\n_ "rollcall.local/rollcall"');
  const programs = [
    await compile(setup, 'stubs', go),
    [join(python, 'python'), '-c', `import rollcall_client\n${code('import grpc')}`],
  ];
  for (const program of [...programs, ...programs]) {
    await outputOf(program, { PYTHONPATH: goModule });
    assert.equal((await fixture.instances('payment')).length, 1);
    await fixture.remove('payment-9');
  }
};

export const gunicorn: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const [port = 0] = await freePorts(1);
  const args = codeBlock('guides/python.md', 'gunicorn').replace('rollcall ', '').trim();
  const PATH = `${setup.python}:${process.env['PATH']}`;
  using server = new SpawnedProgram(cliCommand(args.replaceAll('8080', String(port))), {
    cwd: PROGRAMS,
    env: { ...fixture.env, PATH, HOME: fixture.cluster.directory, PYTHONDONTWRITEBYTECODE: '1' },
  });
  for (const count of [1, 2]) {
    await fixture.put('payment', `payment-${count}`);
    const workers = new Set<string>();
    await server.until('several workers to have the list', async () => {
      for (const body of await Promise.all([1, 2, 3, 4].map(() => bodyOf(port, '/'))))
        if (body.endsWith(` ${count}`)) workers.add(body);
      return workers.size > 1;
    });
  }
  await fixture.hasStatuses('shop', ['HEALTHY']);
  server.kill('SIGTERM');
  assert.equal(await server.exited(), 0, server.output);
  assert.doesNotMatch(server.output, /Traceback|SIGKILL|SIGABRT|SIGSEGV/);
};
