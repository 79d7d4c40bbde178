// The commands that `rollcall dev` suggests work in another terminal and from any directory.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { launchCommand } from '../../../../src/programs/cli/launch-command.ts';
import { tempDirForEach } from '../../../support/hooks.ts';

const home = tempDirForEach('own');
beforeEach(() => {
  for (const folder of ['bin', 'other', 'app/node_modules/.bin', "Ann's app"]) {
    mkdirSync(join(home, folder), { recursive: true });
  }
  for (const program of ['main.js', 'other/rollcall', "Ann's app/main.js"]) {
    writeFileSync(join(home, program), '');
  }
  symlinkSync(join(home, 'main.js'), join(home, 'bin/rollcall'));
  symlinkSync(join(home, 'main.js'), join(home, 'app/node_modules/.bin/rollcall'));
});

const pathOf = (...folders: readonly string[]): string =>
  folders.map((folder) => join(home, folder)).join(':');

test('a program on PATH is called by its name', () => {
  expect(launchCommand(join(home, 'bin/rollcall'), pathOf('nothing', 'bin'))).toBe('rollcall');
});

test('the directory that npx adds to PATH is ignored, because another terminal lacks it', () => {
  const program = join(home, 'app/node_modules/.bin/rollcall');
  expect(launchCommand(program, pathOf('app/node_modules/.bin'))).toBe(program);
});

test('another program of the same name is not called', () => {
  const program = join(home, 'main.js');
  expect(launchCommand(program, pathOf('other', 'bin'))).toBe(program);
  expect(launchCommand(program, undefined)).toBe(program);
});

test('a path with a space and a quote is quoted as one shell word', () => {
  const program = join(home, "Ann's app/main.js");
  expect(launchCommand(program, '')).toBe(`'${home}/Ann'\\''s app/main.js'`);
});
