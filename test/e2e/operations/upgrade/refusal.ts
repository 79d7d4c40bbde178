// Tests that an earlier build rejects data that it cannot use, and leaves it unchanged.
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unpack } from '../../../integration/golden/pack.ts';
import { tempDir } from '../../../support/disposable.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessNode, serverCommand } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

/** Allows for a very busy machine. */
const timeoutMs = 240_000;

function fingerprint(directory: string): string {
  const hash = createHash('sha256');
  const names = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  for (const name of names.toSorted()) hash.update(name).update(readFileSync(name));
  return hash.digest('hex');
}

/** The first release cannot use a compacted log. It must report that and change nothing. */
export async function rejectsCompacted(main: string): Promise<string> {
  using temp = tempDir('refusal');
  const dataDir = join(temp.path, 'n1');
  unpack(
    readFileSync(join(repositoryRoot(), 'test/integration/golden/v1/trimmed.data-dir.br')),
    dataDir,
  );
  const before = fingerprint(dataDir);
  await expectRejection(main, dataDir, 11, temp.path);
  if (fingerprint(dataDir) !== before) throw new Error('the rejected data-dir was changed');
  return 'exited with 11, and nothing was changed';
}

/** Expects the build to reject the data directory with this exit code. */
async function expectRejection(
  main: string,
  dataDir: string,
  exitCode: number,
  scratch: string,
): Promise<void> {
  const logFile = join(scratch, 'refused.log');
  const any = '127.0.0.1:0';
  const spec = { id: 'n1', clientAddress: any, peerAddress: any, dataDir, logFile };
  const node = new ProcessNode(spec, { command: serverCommand(spec, main) });
  node.start();
  try {
    await pollUntil(() => !node.running, { what: 'the exit', timeoutMs });
  } finally {
    await node.kill('SIGKILL');
  }
  if (node.exitCode !== exitCode) {
    const output = readFileSync(logFile, 'utf8');
    throw new Error(`it exited with ${node.exitCode}, not ${exitCode}:\n${output}`);
  }
}
