// npm run release, and npm run release:publish: see docs/development/releasing.md.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../src/shared/lib/errors.ts';
import { type Addresses, downloadUrl, GITHUB, readAddresses, warningsOf } from './addresses.ts';
import { chart, image } from './containers.ts';
import { uploadRelease } from './file-server.ts';
import { attachRelease } from './github.ts';
import { go } from './go.ts';
import { prepareManual } from './manual.ts';
import { maven } from './maven.ts';
import { linux, npm } from './npm.ts';
import type { Part, ReleaseRecord } from './part.ts';
import { python } from './python.ts';
import { read, run, uploadLog, writeJson } from './tools.ts';

const PARTS = Object.entries({ npm, linux, image, chart, python, go, maven });
const USAGE = `usage: npm run release [PART...], and then npm run release:publish [PART...]
The parts are ${PARTS.map(([name]) => name).join(', ')}. See docs/development/releasing.md.`;
const root = process.cwd();
const output = join(root, 'build/release');
const addressFile = join(root, 'packaging/release.yaml');

type Parts = readonly (readonly [name: string, part: Part])[];

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const outdated = (problem: string): Error => new Error(`${problem}: run \`npm run release\``);

function warn(addresses: Addresses): void {
  for (const warning of warningsOf(addresses)) print(`warning: packaging/release.yaml: ${warning}`);
}

function build(parts: Parts, scratch: string): void {
  const { addresses, unfilled } = readAddresses(addressFile);
  const changes = run(root, [
    'git',
    'status',
    '--porcelain',
    '--',
    '.',
    ':!packaging/release.yaml',
  ]);
  if (changes !== '') print(`These uncommitted changes are not in the release:\n${changes}`);
  const source = join(scratch, 'rollcall');
  run(root, ['git', 'clone', '--quiet', '--config=core.autocrlf=false', root, source]);
  const [commit = '', time = ''] = run(source, ['git', 'log', '-1', '--format=%H %cI']).split(' ');
  const { version } = JSON.parse(read(source, 'package.json')) as { readonly version: string };
  const available = parts.filter(([name, part]) => {
    const reason = part.whySkipped?.();
    if (reason !== undefined) print(`${name} skipped: ${reason}`);
    return reason === undefined;
  });
  const built = available.map(([name]) => name);
  const missing = PARTS.map(([name]) => name).filter((name) => !built.includes(name));
  const record: ReleaseRecord = { version, commit, time, addresses, parts: built };
  const context = { ...record, source, scratch, output };
  for (const path of [output, uploadLog(output)]) rmSync(path, { recursive: true, force: true });
  mkdirSync(output, { recursive: true });
  prepareManual(context, missing);
  for (const [name, part] of available) {
    print(`building ${name}`);
    part.build(context);
  }
  writeJson(join(output, 'release.json'), record);
  const files = readdirSync(output);
  // The wheel and the image are created readable only by their owner.
  run(output, ['chmod', 'a+r', ...files]);
  writeFileSync(join(output, 'SHA256SUMS'), `${run(output, ['sha256sum', ...files])}\n`);
  warn(addresses);
  print(`Rollcall ${version} is in ${output}.`);
  const limit = parts.length < PARTS.length ? parts.map(([name]) => ` ${name}`).join('') : '';
  print(
    unfilled.length > 0
      ? 'To publish it, fill in packaging/release.yaml and build again.'
      : `To publish it, run \`npm run release:publish${limit}\`.`,
  );
}

/** Throws unless the last build is intact, and is the one that the checkout describes. */
function verifiedBuild(parts: Parts, addresses: Addresses): ReleaseRecord {
  if (!existsSync(join(output, 'SHA256SUMS'))) throw outdated('there is no complete build');
  run(output, ['sha256sum', '--check', '--quiet', 'SHA256SUMS']);
  const listed = [...read(output, 'SHA256SUMS').split(/\s+/), 'SHA256SUMS', 'SHA256SUMS.asc'];
  const other = readdirSync(output).find((name) => !listed.includes(name));
  if (other !== undefined)
    throw new Error(`${join(output, other)} is not part of the build: remove it`);
  const record = JSON.parse(read(output, 'release.json')) as ReleaseRecord;
  if (!isDeepStrictEqual(record.addresses, addresses))
    throw outdated('packaging/release.yaml has changed since the build');
  if (record.commit !== run(root, ['git', 'rev-parse', 'HEAD']))
    throw outdated('the build is from another commit');
  for (const [name, { field }] of parts) {
    if (addresses[field] && !record.parts.includes(name))
      throw outdated(`the build lacks the part ${name}`);
  }
  return record;
}

function publish(parts: Parts, scratch: string): void {
  const { addresses, unfilled } = readAddresses(addressFile);
  if (unfilled.length > 0)
    throw new Error(
      `packaging/release.yaml is not filled in: set ${unfilled.join(', ')}, with none for a registry that you do not use`,
    );
  const release = { ...verifiedBuild(parts, addresses), scratch, output };
  const { files, signing_key: key } = addresses;
  if (key && !existsSync(join(output, 'SHA256SUMS.asc')))
    run(output, [
      'gpg',
      '--batch',
      `--local-user=${key}`,
      '--armor',
      '--detach-sign',
      'SHA256SUMS',
    ]);
  // First, because it rejects a second build of a version, and an image registry may not.
  const publishDraft = files === GITHUB ? attachRelease(release) : undefined;
  if (files && files !== GITHUB) uploadRelease(release, files);
  for (const [name, part] of parts) {
    const address = addresses[part.field];
    print(
      address
        ? `publishing ${name} to ${address}`
        : `${name} is not published, because ${part.field} is none`,
    );
    if (address) part.publish?.(release, address);
  }
  publishDraft?.();
  warn(addresses);
  print(`Give your users ${downloadUrl(addresses, release.version) ?? output}/INSTALL.md`);
}

const [action, ...names] = process.argv.slice(2);
const selected = PARTS.filter(([name]) => names.length === 0 || names.includes(name));
const temporary = mkdtempSync(join(tmpdir(), 'rollcall-release-'));
try {
  if (names.includes('--help')) print(USAGE);
  else if (selected.length < new Set(names).size) throw new Error(USAGE);
  else (action === 'publish' ? publish : build)(selected, temporary);
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
} finally {
  rmSync(temporary, { recursive: true, force: true });
}
