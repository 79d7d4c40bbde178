// The standard aliases of released settings and SDK events.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, test } from 'vitest';
import { createEventEmitter } from '../../../../src/client/core/events.ts';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';
import { run } from '../../../support/cli-run.ts';

test('a limit has its alias as a key, a variable and a flag', async () => {
  const { config } = loadConfig({
    flags: new Map([['config', 'node.yaml']]),
    environment: { ROLLCALL_LIMIT_DEDUP_WINDOW_MS: '20000' },
    readFile: () => 'node_id: n1\nlimits: {dedup_entries: 2000}',
  });
  expect(config.limits).toMatchObject({ maxRememberedAnswers: 2000, rememberAnswersMs: 20_000 });
  expect((await run('server --node-id n1 --limit-dedup-entries 1')).err).toContain('1000');
});

test('an event is published under both of its names', () => {
  const names = ['rollcall:client:told-again', 'rollcall:client:watch-resumed'];
  const seen: unknown[] = [];
  const listener = (_event: unknown, name: unknown): void => void seen.push(name);
  for (const name of names) subscribe(name, listener);
  createEventEmitter(undefined)({ kind: 'told-again', service: 'a' });
  for (const name of names) unsubscribe(name, listener);
  expect(seen).toEqual(names);
});
