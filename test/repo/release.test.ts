// release.yaml, and the installation instructions that a release makes from it.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { unmaintainedNode } from '../../packaging/node-support.ts';
import {
  type AddressFile,
  FIELD_NAMES,
  FIELDS,
  readAddresses,
  warningsOf,
} from '../../packaging/release/addresses.ts';
import { withAddresses, withMissingParts } from '../../packaging/release/manual.ts';
import { read } from '../../packaging/release/tools.ts';
import { tempDirForEach } from '../support/hooks.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const directory = tempDirForEach('release');

function parseAddresses(content: string | Uint8Array): AddressFile {
  writeFileSync(join(directory, 'release.yaml'), content);
  return readAddresses(join(directory, 'release.yaml'));
}

test('the committed file is valid and has every field', () => {
  const text = read(repositoryRoot(), 'packaging/release.yaml');
  expect(() => parseAddresses(text)).not.toThrow();
  expect(text.match(/^\w+/gm)).toEqual(FIELD_NAMES);
});

test('an empty or missing field is unfilled, and none is not', () => {
  const { addresses, unfilled } = parseAddresses('repository: None\nfiles:\nnpm: " "\n');
  expect(addresses).toEqual({});
  expect(unfilled).toEqual(FIELD_NAMES.slice(1).filter((field) => field !== 'npm_scope'));
});

test.each([
  ['\uFEFFnpm: https://a.test/npm/ \r\n', 'https://a.test/npm'],
  ['repository: https://a.test/rollcall.git', 'https://a.test/rollcall'],
  ['pypi: https://a.test/legacy/', 'https://a.test/legacy/'],
  ['image: registry:5000/rollcall', 'registry:5000/rollcall'],
  ['npm_scope: "@acme"', 'acme'],
  ['signing_key: 0123 4567  8901 2345', '0123456789012345'],
])('%j is read as %s', (text, value) => {
  expect(Object.values(parseAddresses(text).addresses)).toEqual([value]);
});

test.each([
  ['UTF-16', Buffer.from('\uFEFF# ours\r\nnpm: https://a.test\r\n', 'utf16le')],
  ['carriage returns', Buffer.from('# ours\rnpm: https://a.test\n')],
])('a file with %s is read', (_, bytes) => {
  expect(parseAddresses(bytes).addresses).toEqual({ npm: 'https://a.test' });
});

test.each([
  ['- npm', 'release.yaml is not a mapping of fields'],
  ['npm: a.test', 'npm must be'],
  ['npm: https://npm.example.com/', 'your own value'],
  ['files: https://user:secret@a.test', /^(?!.*secret).*without credentials/],
  ['files: https://a.test/$(id)', 'files must be'],
  ['image: team/rollcall', 'image must be'],
  ['image: a.test/rollcall:1', 'image must be'],
  ['charts: https://a.test', 'oci://'],
  ['charts: oci://a.test\nimage: none', 'charts needs image'],
  ['image: ghcr.io/Acme/rollcall', 'in lower case'],
  ['image: a.test/acme/rollcall\ncharts: oci://A.test:443/acme/', 'would replace the image'],
  ['image: docker.io/acme/rollcall\ncharts: oci://registry-1.docker.io/acme', 'would replace'],
  ['image: localhost:5000/rollcall\ncharts: oci://127.0.0.1:5000', 'would replace the image'],
  ['files: github\nrepository: none', 'needs a repository'],
  ['files: github\nrepository: https://github.com/acme', 'needs a repository'],
  ['npm_scope: acme\nnpm: none', 'npm_scope needs npm'],
  ['chart: none', 'unknown field chart'],
  ['maven: [a, b]', 'maven must be a single value'],
])('%j is rejected', (text, error) => {
  expect(() => parseAddresses(text)).toThrow(error);
});

test.each([
  ['image: a.test/acme/rollcall-server\ncharts: oci://a.test/acme', undefined],
  ['maven: https://ossrh-staging-api.central.sonatype.com/service/local', 'Maven Central'],
  ['maven: https://repo1.maven.org/maven2', 'Maven Central'],
  ['maven: https://central.sonatype.com/repository/maven-snapshots', undefined],
  ['repository: https://github.com/acme/rollcall\nfiles: none', 'set it to github'],
  ['repository: https://github.com/acme/rollcall\nfiles: GitHub', undefined],
])('%j is accepted with the warning %s', (text, warning) => {
  const expected = warning ? [expect.stringContaining(warning)] : [];
  expect(warningsOf(parseAddresses(text).addresses)).toEqual(expected);
});

test('a Node past its end of life causes a warning', () => {
  const [before, after] = [new Date('2029-04-29'), new Date('2029-05-01')];
  expect(unmaintainedNode('26.15.1', after)).toContain('Node 26.15.1');
  expect(unmaintainedNode('26.15.1', before)).toBeUndefined();
  expect(unmaintainedNode('99.0.0', after)).toBeUndefined();
});

test.each([
  ['github', 'https://a.test/Acme/rollcall/releases/download/v1.2.3-dev', 'file://$HOME/'],
  ['https://b.test', 'https://b.test/1.2.3-dev', 'https://b.test/go|'],
])('with only files: %s, every command installs from the files', (files, url, goProxy) => {
  const addresses = { files, repository: 'https://a.test/Acme/rollcall' };
  const page = read(repositoryRoot(), 'docs/install.md');
  const text = withAddresses(page, { addresses, version: '1.2.3-dev' });
  expect(text).not.toMatch(/example\.com|VERSION|<!--/);
  expect(text).toContain(`${url}/rollcall_client-1.2.3.dev0-py3`);
  expect(text).toContain('rollcall-parent-1.2.3-SNAPSHOT.pom');
  expect(text).toContain(`GOPROXY="${goProxy}`);
});

test('a release leaves no placeholder in the installation page', () => {
  const own = FIELD_NAMES.map((field) => [field, FIELDS[field].example.replace('example', 'own')]);
  const page = read(repositoryRoot(), 'docs/install.md');
  const release = { addresses: Object.fromEntries(own), version: '1.2.3' };
  const text = withAddresses(page, release);
  expect(text).not.toMatch(/example\.com|VERSION|placeholders/);
  // With a scope, a bare name would install another project's package.
  expect(text).not.toMatch(/ rollcall(?:-client)?@(?!npm:@own-scope\/)/);
  // Later commands, such as npm update, would otherwise ask the default registry.
  expect(text).toContain('npm config set --location=project @own-scope:registry ');
});

test('a release without addresses explains its placeholders', () => {
  const page = read(repositoryRoot(), 'docs/install.md');
  expect(withAddresses(page, { addresses: {}, version: '1.2.3' })).toContain('placeholders');
});

test('the README, which a release does not fill in, has no placeholder or hidden text', () => {
  expect(read(repositoryRoot(), 'README.md')).not.toMatch(/example\.com|<!--(?! runbook )/);
});

test('the installation page names the parts that a release lacks', () => {
  const page = read(repositoryRoot(), 'docs/install.md');
  expect(withMissingParts(page, [])).toBe(page);
  expect(withMissingParts(page, ['image', 'chart'])).toMatch(
    /^# Installation\n\n.*lacks the parts image, chart\./,
  );
});
