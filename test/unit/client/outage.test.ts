// Deduplication of outage reports.
import { expect, test } from 'vitest';
import { Outage } from '../../../src/client/core/outage.ts';

test('an outage is reported once, and again if a certificate error prolongs it', () => {
  const reports: string[] = [];
  const outage = new Outage({
    onStart: (reason) => reports.push(reason),
    onEnd: () => reports.push('over'),
  });
  const [one, other] = [{}, {}];
  outage.markDown(one, 'n1 refused the connection');
  outage.markDown(other, 'n2 did not respond in time');
  outage.markDown(one, 'n1 refuses this certificate');
  outage.markDown(other, 'n2 refuses this certificate');
  outage.markDown(one, 'n3 refused the connection');
  outage.markUp(one);
  outage.markUp(other);
  outage.markDown(one, 'n1 refuses this certificate');
  outage.markUp(one);
  const refused = ['n1 refused the connection', 'n1 refuses this certificate', 'over'];
  expect(reports).toEqual([...refused, 'n1 refuses this certificate', 'over']);
});
