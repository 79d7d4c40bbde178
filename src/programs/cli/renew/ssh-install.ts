// Installs a renewal on a host of `rollcall init` as root over SSH, which works without valid
// certificates, a quorum or a running node (docs/design/security.md).
import { execFile } from 'node:child_process';
import type { X509Certificate } from 'node:crypto';
import { certificatesIn } from '../../../shared/text/pem.ts';
import { shellWord } from '../../../shared/text/printable.ts';
import { expiryOf, leafOf, renewalProblem } from '../../../shared/net/tls/renewal.ts';
import type { CliContext } from '../context.ts';
import { INSTALLED } from '../init/host-files.ts';

const TIMEOUT_MS = 120_000;

/** Resolves with false if the host already has it. Starts a node whose certificate had expired. */
export async function installOverSsh(
  { id, host, user }: Readonly<Record<'id' | 'host' | 'user', string>>,
  next: X509Certificate,
  issuer: X509Certificate,
  { environment }: CliContext,
): Promise<boolean> {
  const ssh = (script: string, input = ''): Promise<string> =>
    new Promise((resolve, reject) => {
      const options = { env: environment, timeout: TIMEOUT_MS };
      const command = user === 'root' ? script : `sudo -n sh -c ${shellWord(script)}`;
      const child = execFile(
        'ssh',
        [`${user}@${host}`, command],
        options,
        (error, stdout, stderr) => {
          if (error === null) resolve(stdout);
          else
            reject(
              new Error(`ssh ${user}@${host}: ${stderr.trim() || (error.code ?? 'timed out')}`),
            );
        },
      );
      child.stdin?.on('error', () => undefined).end(input);
    });
  const file = shellWord(`${id}.crt`);
  const output = await ssh(`cd ${INSTALLED} && date +%s && cat ${file}`);
  const [current, hostMs] = [leafOf(output), Number(/^\d+$/m.exec(output)?.[0]) * 1000];
  const problem = renewalProblem(next, current, [issuer], hostMs);
  if (problem !== undefined) throw new Error(`on ${host}, the new certificate ${problem}`);
  if (expiryOf(next) <= expiryOf(current)) return false;
  const pem = [next, ...certificatesIn(output).slice(1)].join('');
  // The node controls the content of live/, so root follows no link in there.
  const steps = [
    `cd ${INSTALLED}`,
    'new=$(mktemp -p .)',
    'cat >"$new"',
    `[ "$(wc -c <"$new")" -eq ${Buffer.byteLength(pem)} ]`,
    'chmod 644 "$new"',
    'sync "$new"',
    `mv -T "$new" "$(readlink ${file} || echo ${file})"`,
    'sync -f .',
    ...(expiryOf(current) <= hostMs ? ['systemctl start rollcall'] : []),
  ];
  await ssh(steps.join(' && '), pem);
  return true;
}
