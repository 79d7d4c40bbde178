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
  outage.markDown(one, { message: 'n1 refused the connection', isCertificateError: false });
  outage.markDown(other, {
    message: 'certificate.test did not respond in time',
    isCertificateError: false,
  });
  outage.markDown(one, { message: 'n1 refuses this certificate', isCertificateError: true });
  outage.markDown(other, { message: 'n2 refuses this certificate', isCertificateError: true });
  outage.markDown(one, { message: 'n3 refused the connection', isCertificateError: false });
  outage.markUp(one);
  outage.markUp(other);
  outage.markDown(one, { message: 'n1 refuses this certificate', isCertificateError: true });
  outage.markUp(one);
  const refused = ['n1 refused the connection', 'n1 refuses this certificate', 'over'];
  expect(reports).toEqual([...refused, 'n1 refuses this certificate', 'over']);
});
