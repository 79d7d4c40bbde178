// `rollcall active` reads the election's records, not the whole service.
import { expect, test } from 'vitest';
import { listElection } from '../../../../src/programs/cli/list-election.ts';
import { CAMPAIGN_KEY, STANDBY_KEY } from '../../../../src/shared/model/election/election.ts';
import { record, startSite } from '../../integrations/mirror/mirror-fixture.ts';
import { runAt } from './live-cli.ts';

const standby = (id: string, port: number) =>
  record(id, { port, lifecycle: 'STARTING', metadata: { [STANDBY_KEY]: id } });

test('finds the lease and the standbys beyond the first page of a large service', async () => {
  await using site = await startSite();
  await site.put(
    ...Array.from({ length: 600 }, (_, at) => record(`b-${at}`, { port: 10 + at })),
    standby('a', 2),
    standby('z', 3),
  );
  const active = async (): Promise<unknown> =>
    JSON.parse((await runAt(site.address, 'active payment --json')).out);
  const standbys = [{ instance_id: 'a' }, { instance_id: 'z' }];
  expect(await active()).toMatchObject({ active: null, standbys });
  await site.put(record('payment:active', { port: 1, metadata: { [CAMPAIGN_KEY]: '1' } }));
  expect(await active()).toMatchObject({ active: { instance_id: 'payment:active' }, standbys });
  expect(await listElection(site.client, '', 'payment')).toHaveLength(202);
});
