// Generates a Python client from /openapi.json, and runs generated.py with it against a node that
// has access control on.
import { execFileSync } from 'node:child_process';
import { delimiter, dirname, join } from 'node:path';
import { freePorts } from '../../../support/free-ports.ts';
import { runCommands } from '../../../support/harness/runbook.ts';
import { httpAddressesOf } from '../../../support/http-addresses.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { pythonWith } from './environment.ts';

const program = join(repositoryRoot(), 'test', 'e2e', 'interop', 'python', 'generated.py');

export async function generatedClient(): Promise<void> {
  const interpreter = pythonWith(['openapi-python-client==0.29.1']);
  const [port = 0] = await freePorts(1);
  const flags = [`--listen-http=127.0.0.1:${port}`];
  await using cluster = await ProcessCluster.start({ nodes: 1, flags });
  const base = `http://${(await httpAddressesOf(cluster)).join()}`;
  const token = (await runCommands('rollcall token bootstrap', cluster.endpoints)).trim();
  const cwd = cluster.directory;
  const PATH = [dirname(interpreter), process.env['PATH']].join(delimiter);
  const options = {
    cwd,
    env: { ...process.env, PATH, PYTHONPATH: cwd },
    stdio: 'inherit',
  } as const;
  const generate = [
    'generate',
    '--url',
    `${base}/openapi.json`,
    '--meta=none',
    '--fail-on-warning',
  ];
  execFileSync(interpreter, ['-m', 'openapi_python_client', ...generate], options);
  execFileSync(interpreter, ['-B', program, `${base}/v1`, token], options);
}
