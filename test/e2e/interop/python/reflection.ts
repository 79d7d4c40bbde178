// Runs a grpcio client that uses only server reflection against a cluster whose leader is killed.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { pythonWith } from './environment.ts';

const packages = ['grpcio==1.86.1', 'grpcio-reflection==1.86.1'];

export async function reflectionClient(): Promise<void> {
  const interpreter = pythonWith(packages);
  await using cluster = await ProcessCluster.start();
  const leader = await cluster.waitForLeader();
  const others = cluster.nodes.filter((node) => node !== leader).map((node) => node.clientAddress);
  const script = join(repositoryRoot(), 'test/e2e/interop/python/client.py');
  const child = spawn(interpreter, [script, leader.clientAddress, ...others], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const timer = setTimeout(() => child.kill('SIGKILL'), 60_000);
  let passed = false;
  const lines = createInterface({ input: child.stdout });
  lines.on('line', (line) => {
    process.stdout.write(`client: ${line}\n`);
    if (line === 'OK') passed = true;
    if (line === 'KILL') void leader.kill('SIGKILL').then(() => child.stdin.write('killed\n'));
  });
  const [code] = (await once(child, 'exit')) as [number | null];
  clearTimeout(timer);
  if (!passed || code !== 0)
    throw new Error(`the client exited with ${code}\n${cluster.logTails()}`);
}
