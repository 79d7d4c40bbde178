// The CI scripts and the workflow leave out no suite and no stage.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { groups } from '../mutation/catalogue.ts';
import { suites } from '../suite-list.ts';
import { LAST_RELEASE } from '../support/releases.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot(), path), 'utf8');
const namesIn = (path: string, pattern: RegExp): readonly string[] =>
  [...read(path).matchAll(pattern)].flatMap(([, names = '']) => names.trim().split(/\s+/));
const stagesOf = (path: string): readonly string[] => namesIn(path, /^STAGES=\(([^)]*)\)$/gm);
const SCRIPTS = ['.ci/run', '.ci/extended'];

test('every suite is in a CI script, except the generator of golden files', () => {
  const called = SCRIPTS.flatMap((script) => namesIn(script, /\bsuite \d+ (\S+)/g));
  expect(new Set([...called, 'golden'])).toEqual(new Set(Object.keys(suites)));
});

test('every scenario file is a suite', () => {
  const files = readdirSync(join(repositoryRoot(), 'test/e2e'), {
    recursive: true,
    encoding: 'utf8',
  });
  const named = Object.values(suites).flatMap((suite) => ('file' in suite ? [] : suite.scenarios));
  expect(new Set(named)).toEqual(new Set(files.filter((file) => file.endsWith('.e2e.ts'))));
});

test.each([...SCRIPTS, '.ci/benchmarks'])('%s runs every stage that it defines', (script) => {
  expect(stagesOf(script)).toEqual(namesIn(script, /^stage_(?!setup)([\w-]+)\(\)/gm));
});

test('every group of mutants is a shard', () => {
  expect(namesIn('.ci/extended', /\{ mutants (\w+); \}/g)).toEqual(Object.keys(groups));
});

test('the shards know the last release', () => {
  expect(namesIn('.ci/extended', /^LAST_RELEASE=(\w+)$/gm)).toEqual([LAST_RELEASE.commit]);
});

const workflow = (name: string): unknown => parse(read(`.github/workflows/${name}.yml`));

test.each([
  ['ci', '.ci/run'],
  ['extended', '.ci/extended'],
])('the workflow %s has one job per stage of %s', (name, script) => {
  expect(workflow(name)).toHaveProperty('jobs.stage.strategy.matrix.stage', stagesOf(script));
});

test('the extended suites are scheduled', () => {
  expect(workflow('extended')).toHaveProperty('on.schedule.0.cron');
});
