// Console scenarios on a realistic fleet: readable IDs and reasons, sorting, namespaces, hosts,
// history filters, call targets and checks.
import type { Locator } from 'playwright-core';
import { assert } from '../../../../../src/shared/lib/assert.ts';
import type { ConsoleFixture } from '../console-fixture.ts';
import { CRITICAL_OUTPUT, FAILING_ID, LONG_VERSION, WARNING_ID, withFleet } from '../fleet.ts';
import { eachView, WIDTHS } from '../screenshots.ts';
import type { UseCase } from '../use-case.ts';
import { names, reads, sees } from '../visibility.ts';

type Box = Readonly<Record<`${'scroll' | 'client'}${'Width' | 'Height'}`, number>>;

async function expectUncut(elements: Locator, what: string): Promise<void> {
  const cuts = await elements.evaluateAll((boxes: Box[]) =>
    boxes.map(
      (box) => box.scrollWidth > box.clientWidth || box.scrollHeight > box.clientHeight + 1,
    ),
  );
  assert(cuts.length > 0 && !cuts.includes(true), `${what} are shown in full: ${cuts.join()}`);
}

async function readable(env: ConsoleFixture): Promise<string> {
  for (const viewport of Object.values(WIDTHS)) {
    await using page = await env.open('#/services/payment', { viewport });
    await sees(page, /^its check \/healthz fails \(503\)/);
    const ends = page.locator('.elided span:last-child');
    await reads(ends, /^x2k4p( \| \w{5}){11}$/);
    await expectUncut(ends, 'the ends of the IDs');
    await expectUncut(page.getByText(LONG_VERSION).filter({ visible: true }), 'versions');
    if (viewport === WIDTHS.wide) await expectUncut(page.locator('.note span'), 'reasons');
    for await (const name of eachView(page)) {
      if (name === 'cluster') await sees(page, 'Registrations and removals per 10 s');
      const width = await page.evaluate<number>('document.documentElement.scrollWidth');
      assert(width === viewport.width, `${name} is ${width} px wide in ${viewport.width} px`);
    }
  }
  return 'twelve pods can be told apart at 1440 and 390 px, and no view overflows';
}

async function sorting(env: ConsoleFixture): Promise<string> {
  await using page = await env.open('#/services');
  await reads(names(page), /^postgres \| payment \| catalogue \| search \| api-gateway/);
  await page.getByLabel('Namespace').selectOption('staging');
  await sees(page, '8 services');
  await page.getByRole('button', { name: '0 failing' }).waitFor();
  await page.getByRole('button', { name: 'Service', exact: true }).press('Enter');
  await reads(page.locator('[aria-sort=ascending]'), /^Service$/);
  await page.keyboard.press('Enter');
  await reads(page.locator('[aria-sort=descending]'), /^Service$/);
  await using shared = await env.open(new URL(page.url()).hash);
  await reads(names(shared), /^shipping \| search \| payment( \| [\w-]+){5}$/);
  await shared.getByRole('link', { name: 'History' }).click();
  await reads(shared.locator('.subject'), /^(?:[^|]+ in staging(?: \| |$))+$/);
  await page.goto(new URL('#/services/payment', page.url()).href);
  await sees(page, /^its check/);
  await names(page).first().press('ArrowDown');
  await reads(page.locator(':focus'), /^payment-7d9f8b6c5d-(?!x2k4p)/);
  await page.getByRole('button', { name: 'Version' }).click();
  await reads(page.locator('.rows td:nth-child(4)'), /^(2\.14\.0 \| ){8}2\.15\.0-rc1/);
  return 'failing services come first; the order and the namespace are in the URL';
}

async function hosts(env: ConsoleFixture): Promise<string> {
  await using page = await env.open('#/hosts');
  await reads(names(page), /^127\.0\.2\.5 \| 127\.0\.0\.1 \| /);
  await page.getByRole('searchbox').fill('x2k4p');
  await sees(page, '1 host, 1 instance found');
  await page.getByRole('link', { name: '127.0.0.1' }).click();
  await reads(names(page), new RegExp(`^${FAILING_ID} \\| ${WARNING_ID}$`));
  return 'the host of a pod is found, and lists its other services';
}

async function crowdedHost(env: ConsoleFixture): Promise<string> {
  const pods = ['payment-7d9f8b6c5-x2k4q', 'payment-5c6b7f9d8-b7wzn', 'payment-5c6b7f9d8-m4hhd'];
  const ids = [...pods, 'tax-7d9f8b6c5-q8r2t', 'cart-1', 'payment-1'];
  const host = '127.0.9.9';
  await env.register(
    ids.map((id, at) => ({
      service_name: id.replace(/-.*/, ''),
      instance_id: id,
      host,
      port: 8000 + at,
      status: ['starting', 'draining'][at] ?? 'healthy',
    })),
  );
  await env.call('PUT', '/instances/cart-1/status', {
    maintenance: 'on',
    reason: 'kernel upgrade',
    force: true,
  });
  await using page = await env.open(`#/hosts?q=${host}`, { viewport: WIDTHS.wide });
  await sees(page, '1 maintenance');
  await expectUncut(page.locator('td:has(.health), .health'), 'the counts');
  await sees(page, 'cart, payment, tax');
  await page.setViewportSize(WIDTHS.narrow);
  await page.getByRole('link', { name: host }).click();
  await reads(page.locator('.elided span:last-child'), /x2k4q/);
  await expectUncut(page.locator('.elided span:last-child'), 'the ends of the IDs');
  await page.getByRole('link', { name: 'cart-1' }).click();
  await reads(page.locator('.title p'), /in maintenance, set .*"kernel upgrade"/);
  return 'every count, pod suffix and the reason for maintenance are visible';
}

async function history(env: ConsoleFixture): Promise<string> {
  await using page = await env.open('#/history');
  const items = page.locator('.events li');
  await page.getByRole('searchbox').fill('503');
  await reads(items, /^[^|]+of paymentcheck \/healthz fails \(503\), checked by n1, now failing$/);
  await page.getByRole('searchbox').fill('');
  await page.getByLabel('Period').selectOption('1h');
  await page.getByLabel('Service name').fill(' Mail');
  await page.keyboard.press('Enter');
  await reads(items, /^(?:[^|]+of mail[^|]+(?:\| |$)){3,}$/);
  await page.getByLabel('Instance id').fill(WARNING_ID);
  await page.keyboard.press('Enter');
  await using shared = await env.open(new URL(page.url()).hash);
  await reads(shared.locator('.events .mark'), /^check \/busy warns [^|]+\| registered at [^|]+$/);
  assert((await shared.getByLabel('Period').inputValue()) === '1h', 'the period is in the URL');
  await page.goto(new URL('#/history?since=2099-01-01', page.url()).href);
  await sees(page, 'No history.');
  await page.getByLabel('Service name').fill('not a name');
  await page.keyboard.press('Enter');
  await sees(page, /service name: /);
  return 'filters by text, service, instance and period; a failed check is stated once';
}

async function details(env: ConsoleFixture): Promise<string> {
  await using page = await env.open('#/services/payment?namespace=staging');
  await reads(
    page.getByRole('region', { name: 'How to call this service' }).locator('code'),
    /^payment\.staging\.svc\.corp\.internal \| 127\.[\d.]+:8005 \| rollcall\(.*\| xds:\/\/\/payment\.staging$/,
  );
  const open = (fragment: string): Promise<unknown> =>
    page.goto(new URL(fragment, page.url()).href);
  const expectNoHeartbeat = async (): Promise<void> =>
    assert(
      (await page.locator('dt', { hasText: 'Last heartbeat' }).count()) === 0,
      'no heartbeat is shown',
    );
  await open(`#/instances/${WARNING_ID}`);
  await reads(page.locator('.checks .mark.warning'), /^warning$/);
  await sees(page, 'GET /busy every 1 s');
  await expectNoHeartbeat();
  await open('#/instances/postgres-primary-0?namespace=data-platform');
  await page.locator('samp', { hasText: CRITICAL_OUTPUT }).waitFor();
  await env.register([{ service_name: 'beating', instance_id: 'beating-1', host: '127.0.0.1' }]);
  await open('#/instances/beating-1');
  await sees(page, '15 min');
  await expectNoHeartbeat();
  await env.call('PUT', '/heartbeat/beating-1');
  await page.locator('dt', { hasText: 'Last heartbeat' }).waitFor();
  return 'call targets, check intervals, output and warnings; a heartbeat only once there is one';
}

export const operating: readonly UseCase[] = Object.entries({
  'readable IDs': readable,
  'sorting and namespaces': sorting,
  hosts,
  'hosts with many states': crowdedHost,
  'history filters': history,
  'call targets and checks': details,
}).map(([name, run]) => ({ name: `a fleet: ${name}`, run: () => withFleet(1, run) }));
