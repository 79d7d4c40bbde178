// Builds the Linux archive: the package, its dependencies and the running Node, laid out for
// `tar -xzC /usr/local`. Usage: linux-archive.js [PACKAGE.tgz]. It writes to the working directory.
import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { unmaintainedNode } from './node-support.ts';

const ENTRY = 'dist/cli/rollcall.cjs';
/** A shell script that runs its own file with the bundled Node, for which it is a comment. */
const LAUNCHER = `#!/bin/sh
':' //; exec "$(dirname "$(readlink -f "$0")")/../../node/node" "$0" "$@"`;

const run = (cwd: string, program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { cwd, encoding: 'utf8' }).trim();

function nodeLicense(): string {
  const isShared = Object.entries(process.config.variables).some(
    ([name, value]) => name.startsWith('node_shared') && String(value) === 'true',
  );
  const license = ['../../share/doc/nodejs/LICENSE', '../../LICENSE']
    .map((path) => join(process.execPath, path))
    .find((path) => existsSync(path));
  if (process.platform === 'linux' && !isShared && license !== undefined) return license;
  throw new Error(
    `${process.execPath} is not a self-contained Linux build with its LICENSE: use one from nodejs.org`,
  );
}

function buildArchive(stage: string, given: string | undefined): string {
  const [license, root] = [nodeLicense(), join(import.meta.dirname, '../..')];
  const pack = (): string =>
    run(root, 'npm', 'pack', '--silent', '--pack-destination', stage).replace(/^[^]*\n/, '');
  run(stage, 'tar', '-xzf', given === undefined ? pack() : resolve(given));
  const unpacked = join(stage, 'package');
  copyFileSync(join(root, 'package-lock.json'), join(unpacked, 'package-lock.json'));
  run(unpacked, 'npm', 'ci', '--silent', '--omit=dev', '--ignore-scripts', '--no-audit');
  mkdirSync(join(unpacked, 'node'));
  copyFileSync(process.execPath, join(unpacked, 'node/node'));
  copyFileSync(license, join(unpacked, 'node/LICENSE'));
  const entry = join(unpacked, ENTRY);
  writeFileSync(
    entry,
    readFileSync(entry, 'utf8').replace(/^#!.*/, () => LAUNCHER),
  );
  const name = `rollcall-${run(stage, entry, '--version')}`;
  // A directory for each version, because a running node loads some of its modules late.
  for (const directory of ['bin', 'lib']) mkdirSync(join(stage, directory));
  renameSync(unpacked, join(stage, 'lib', name));
  symlinkSync(`../lib/${name}/${ENTRY}`, join(stage, 'bin/rollcall'));
  const archive = resolve(`${name}-linux-${process.arch}.tar.gz`);
  run(
    stage,
    'tar',
    '--owner=0',
    '--group=0',
    '--mode=a+rX,go-w',
    '-czf',
    archive,
    `lib/${name}`,
    'bin/rollcall',
  );
  return archive;
}

const temporary = mkdtempSync(join(tmpdir(), 'rollcall-archive-'));
try {
  process.stdout.write(`${buildArchive(temporary, process.argv[2])}\n`);
  const warning = unmaintainedNode(process.versions.node, new Date());
  if (warning !== undefined) process.stderr.write(`${warning}\n`);
} finally {
  rmSync(temporary, { recursive: true, force: true });
}
