// Serving the web console: size, Content Security Policy, caching and compression.
import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { readConsoleFiles } from '../../../../src/api/http/console-files.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';

const MAX_INITIAL_BYTES = 64 * 1024;
const MAX_BYTES = 80 * 1024;
const browser = { accept: 'text/html,application/xhtml+xml,*/*;q=0.8' };

const http = disposeAfterAll(await startHttpFixture());

test('loads under 64 KB, compressed, and under 80 KB with the plotting library', async () => {
  const files = await readConsoleFiles();
  expect([...files.keys()], 'npm run build makes it').toContain('programs/console/main.js');
  const sizeOf = (name: string): number =>
    gzipSync(files.get(name)?.body ?? '', { level: 9 }).length;
  const total = [...files.keys()].reduce((sum, name) => sum + sizeOf(name), 0);
  // Only the cluster view imports uPlot.
  expect(total - sizeOf('uplot.mjs')).toBeLessThan(MAX_INITIAL_BYTES);
  expect(total).toBeLessThan(MAX_BYTES);
});

test('allows only its own scripts and import map, and connections only to members', async () => {
  await using three = await startHttpFixture({ members: 3 });
  const { headers, text } = await three.fetch('/', { headers: browser });
  expect(headers.get('content-type')).toBe('text/html; charset=utf-8');
  const [, importMap = ''] = /<script type="importmap">([^]*?)<\/script>/.exec(text) ?? [];
  const digest = createHash('sha256').update(importMap).digest('base64');
  const policy = new Map(
    (headers.get('content-security-policy') ?? '').split('; ').map((directive) => {
      const [name = '', ...values] = directive.split(' ');
      return [name, values];
    }),
  );
  expect(policy.get('default-src')).toEqual(["'none'"]);
  expect(policy.get('script-src')).toEqual(["'self'", `'sha256-${digest}'`]);
  expect(policy.get('style-src')).toEqual(["'self'"]);
  expect(policy.get('connect-src')).toEqual(
    expect.arrayContaining(["'self'", 'http://n1.example:7402']),
  );
  expect(policy.get('connect-src')?.join(' ')).not.toMatch(/[*]|https?:(?: |$)/);
});

test('serves every referenced file with the correct content type', async () => {
  const { text } = await http.fetch('/', { headers: browser });
  const named = [...text.matchAll(/console\/[\w./-]+\.\w+/g)].map(([path]) => path);
  expect(named).toEqual(
    expect.arrayContaining(['console/programs/console/main.js', 'console/preact.mjs']),
  );
  for (const path of named) {
    const { status, headers } = await http.fetch(`/${path}`);
    expect([path, status, headers.get('x-content-type-options')]).toEqual([path, 200, 'nosniff']);
    const type = /\.m?js$/.test(path) ? 'text/javascript' : /css|image\/svg/;
    expect(headers.get('content-type')).toMatch(type);
  }
  expect((await http.fetch('/console/../server.js')).status).toBe(404);
  expect((await http.fetch('/console/%2e%2e%2fcli/main.js')).status).toBe(404);
});

test('is not sent again if unchanged', async () => {
  for (const path of ['/', '/console/programs/console/main.js']) {
    const first = await http.fetch(path, { headers: browser });
    expect(first.headers.get('cache-control')).toBe('no-cache');
    const tag = first.headers.get('etag') ?? '';
    const known = { ...browser, 'if-none-match': `"other", ${tag}` };
    const second = await http.fetch(path, { headers: known });
    expect([path, second.status, second.text]).toEqual([path, 304, '']);
    const other = await http.fetch(path, { headers: { ...browser, 'if-none-match': '"other"' } });
    expect(other.status).toBe(200);
  }
});

test('is compressed if the client accepts it', async () => {
  const packed = await http.fetch('/console/programs/console/main.js', {
    headers: { 'accept-encoding': 'gzip, br' },
  });
  const plain = await http.fetch('/console/programs/console/main.js', {
    headers: { 'accept-encoding': 'gzip;q=0' },
  });
  expect(packed.headers.get('content-encoding')).toBe('gzip');
  expect(plain.headers.get('content-encoding')).toBeNull();
  expect(packed.text).toBe(plain.text);
});
