// Nomad runs a job with a Consul service. By default it dials cloud metadata addresses, so it and its
// cluster run in their own network namespace.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { repositoryRoot } from '../../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import { TIMEOUT_MS } from '../../eventually.ts';
import { condaProgram } from '../../install.ts';
import { ISOLATION, whyNoNamespaces } from '../../tools/namespaces.ts';

const VERSION = '1.11.3';

export async function nomad({ skip }: TestContext): Promise<string> {
  const obstacle = whyNoNamespaces();
  if (obstacle !== undefined) skip(obstacle);
  const binary = await condaProgram('nomad', VERSION);
  const script = join(repositoryRoot(), 'build/test/e2e/interop/consul/programs/nomad-job.js');
  using program = new SpawnedProgram([...ISOLATION, process.execPath, script, binary]);
  assert.equal(await program.exited(5 * TIMEOUT_MS), 0, program.output);
  return `Nomad ${VERSION}: places a job, whose service passes, fails and is deregistered`;
}
