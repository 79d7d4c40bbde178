// Runs examples/python-requests unchanged: a service that registers over HTTP, sends heartbeats,
// re-registers after being removed, and deregisters.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, defined } from '../../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../../support/poll.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { pythonWith } from './environment.ts';

const example = join(repositoryRoot(), 'examples', 'python-requests');

interface Listed {
  readonly instance_id: string;
  readonly generation: string;
}

export async function plainClient(): Promise<void> {
  const wanted = readFileSync(join(example, 'requirements.txt'), 'utf8').trim().split('\n');
  const interpreter = pythonWith(wanted);
  const [port = 0] = await freePorts(1);
  const flags = [`--listen-http=127.0.0.1:${port}`];
  await using cluster = await ProcessCluster.start({ nodes: 1, flags });
  const base = `http://127.0.0.1:${port}`;
  const listed = async (): Promise<readonly Listed[]> =>
    (await (await fetch(`${base}/services/payment/instances`)).json()) as readonly Listed[];
  const lastHeartbeat = async (id: string): Promise<string> => {
    const body = await (await fetch(`${base}/instances/${id}`)).json();
    return (body as { instance: { last_heartbeat_ms: string } }).instance.last_heartbeat_ms;
  };
  const until = (what: string, ready: () => Promise<boolean>): Promise<void> =>
    pollUntil(ready, { what, timeoutMs: 20_000, explain: () => cluster.logTails() });

  const child = spawn(interpreter, ['-B', 'service.py', base], { cwd: example, stdio: 'inherit' });
  const exited = once(child, 'exit');
  try {
    await until('the service to be listed', async () => (await listed()).length === 1);
    const { instance_id: id, generation } = defined((await listed())[0], 'the service');
    const registeredAt = await lastHeartbeat(id);
    await until('a heartbeat', async () => (await lastHeartbeat(id)) !== registeredAt);
    await fetch(`${base}/instances/${id}`, { method: 'DELETE' });
    await until('the service to register again', async () =>
      (await listed()).some((one) => one.generation !== generation),
    );
    child.kill('SIGTERM');
    const [code] = (await exited) as [number | null];
    assert(code === 0, `the service exited with ${code}`);
    assert((await listed()).length === 0, 'the service has deregistered');
  } finally {
    child.kill('SIGKILL');
  }
}
