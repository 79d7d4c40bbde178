// A file with far too many instances is rejected before its syntax tree fills the heap.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readInstanceReferences } from '../../../../src/shared/input/instance-references.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { runAt } from './live-cli.ts';

const directory = tempDirForEach('large');

const each = (format: (at: number) => string): string =>
  Array.from({ length: 110_000 }, (_, at) => format(at)).join('');
const block = (at: number, indent: string): string =>
  `service_name: s\n${indent}instance_id: i${at}\n${indent}host: h\n${indent}port: 80\n`;

test.for([
  ['a list', () => each((at) => `- ${block(at, '  ')}`)],
  ['a field', () => `instances:\n${each((at) => `- ${block(at, '  ')}`)}`],
  ['documents', () => each((at) => `---\n${block(at, '')}`)],
  ['one line', () => `[${each((at) => `{service_name: s, id: i${at}, host: h, port: 80},`)}]`],
] as const)('110,000 instances as %s get the limit', async ([, content]) => {
  const files = { f: content() };
  writeFileSync(join(directory, 'f.yaml'), files.f);
  for (const [line, problem] of [
    ['register --file f', 'instances, limit 1000'],
    ['validate f', 'instances, limit 1000'],
    [`agent --config-dir ${directory} --dry-run`, 'instances, limit 900'],
    ['deregister --file f', 'more than 100000 lines or items'],
    ['define --file f', 'lists instances'],
  ] as const) {
    const { exitCode, out, err } = await runAt('127.0.0.1:1', line, { files });
    expect([exitCode, out + err]).toEqual([2, expect.stringContaining(problem)]);
  }
});

test.for([
  ['YAML at the limit', () => each((at) => (at < 25_000 ? `- ${block(at, '  ')}` : ''))],
  ['JSON', () => `[${each((at) => `{"service_name":"s","id":"i${at}"},`).slice(0, -1)}]`],
  ['ids', () => each((at) => `i${at}\n`)],
] as const)('a large file of %s names its instances', ([kind, content]) => {
  const references = readInstanceReferences(content(), () => []);
  expect(references).toHaveLength(kind.startsWith('YAML') ? 25_000 : 110_000);
});
