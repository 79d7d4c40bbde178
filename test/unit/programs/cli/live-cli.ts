// Runs command lines against a real node.
import { randomBytes } from 'node:crypto';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { run } from '../../../support/cli-run.ts';

/** Request ids must differ between commands, or the node would treat the second as a retry. */
class LiveContext extends FakeContext {
  override randomHex(bytes: number): string {
    return randomBytes(bytes).toString('hex');
  }
}

interface RunOptions {
  readonly files?: Readonly<Record<string, string>>;
  readonly environment?: Readonly<Record<string, string>>;
  /** The addresses of host names. */
  readonly hosts?: Readonly<Record<string, readonly string[] | string>>;
}

export function runAt(
  endpoint: string,
  line: string | readonly string[],
  { files = {}, environment, hosts = {} }: RunOptions = {},
): ReturnType<typeof run> {
  const context = new LiveContext();
  Object.assign(context, { runtime: systemRuntime });
  Object.assign(context.environment, { ROLLCALL_ENDPOINTS: endpoint }, environment);
  for (const [name, text] of Object.entries(files)) context.files.set(name, text);
  for (const [name, addresses] of Object.entries(hosts)) context.hosts.set(name, addresses);
  return run(line, context);
}
