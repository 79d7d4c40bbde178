// Runs the SQL and the Node example of docs/guides/one-active-instance.md.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import { run } from '../../../support/harness/environments/command.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { eventually } from '../../interop/eventually.ts';
import { WEST } from '../chaos/traffic/incidents/hosts.ts';
import { cutOff } from './campaign.ts';
import { Election, type Site } from './election.ts';

const POSTGRESQL = '/usr/lib/postgresql';

function blocksOf(language: string): readonly string[] {
  const guide = readFileSync(join(repositoryRoot(), 'docs/guides/one-active-instance.md'), 'utf8');
  return guide.match(new RegExp(`(?<=\`{3}${language}\n)[^]*?(?=\`{3})`, 'g')) ?? [];
}

export async function lateWrite(site: Site): Promise<string> {
  const [schema = '', update = ''] = blocksOf('sql');
  const [version = ''] = readdirSync(POSTGRESQL);
  const bin = join(POSTGRESQL, version, 'bin');
  using data = tempDir('postgresql');
  await run('chown', ['postgres', data.path]);
  const serve = `${bin}/initdb --no-sync "$0" && exec ${bin}/postgres -D "$0" -k "$0" -h ''`;
  const asUser = 'setpriv --reuid postgres --regid postgres --clear-groups sh -c'.split(' ');
  using server = site.workspace.spawn('postgresql', [...asUser, serve, data.path]);
  await server.prints('ready to accept connections');
  const psql = `${bin}/psql -XAt -h ${data.path} -U postgres`;
  const query = (sql: string): Promise<string> => run('sh', ['-c', psql], sql);
  await query(schema);

  await using election = new Election(site, 'ledger');
  const writes = 'while sleep 0.1; do echo "EXECUTE write($ROLLCALL_FENCING_TOKEN);"; done';
  const wrapper = `{ echo "$0"; ${writes}; } | ${psql} & exec "$@"`;
  election.args = ['--', 'sh', '-c', wrapper, `PREPARE write AS ${update}`];
  const first = await election.start();
  await election.candidateOf(first).prints('UPDATE 1');
  const resume = election.freezeHost(first);
  const second = await election.next(first);
  await election.candidateOf(second).prints('UPDATE 1');
  process.kill(-first.pid, 'SIGCONT');
  await election.candidateOf(first).prints('UPDATE 0').finally(resume);
  expect(election.log.violations()).toEqual([first]);
  expect(election.candidateOf(second).output).not.toContain('UPDATE 0');
  expect(Number(await query('SELECT token FROM fence'))).toBe(second.token);
  return `PostgreSQL ${version} rejected token ${first.token} after ${second.token}`;
}

const get = (host: string): Promise<Response> => fetch(`http://${host}:8080`);

export async function nodeExample(site: Site): Promise<string> {
  const [example = ''] = blocksOf('js');
  const sdk = join(repositoryRoot(), 'dist/client/sdk.js');
  const file = site.workspace.write('example.mjs', example.replace('rollcall-client', sdk));
  await using election = new Election(site, 'billing');
  await election.admit();
  const tokens: number[] = [];
  const expectActive = async (host: string, standby?: string): Promise<void> => {
    await election.resolvesTo(host);
    const token = Number(await (await get(host)).text());
    expect(token).toBeGreaterThan(tokens.at(-1) ?? 0);
    tokens.push(token);
    if (standby !== undefined) expect((await get(standby)).status).toBe(503);
  };
  const [one, other] = WEST;
  const first = election.launch(one, [process.execPath, file]);
  await expectActive(one);
  election.launch(other, [process.execPath, file]);
  const hasStandby = async () => (await election.command('active billing')).includes(other);
  await eventually('a standby', hasStandby, true);
  const report = await election.command('active billing --resign');
  await expectActive(other, one);
  await cutOff(other, () => expectActive(one, other));
  first.kill('SIGTERM');
  await first.exited();
  await expectActive(other);
  return report;
}
