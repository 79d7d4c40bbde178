// Check thresholds: consecutive probe results compared with the verdict in the log.
import { describe, expect, test } from 'vitest';
import {
  type CheckTask,
  countResult,
  nextStatus,
  probeInterval,
} from '../../../../../src/core/node/checks/check-task.ts';
import { taskOf } from './checked.ts';

/** Each letter is a probe: p passed, f failed. Returns the recorded verdict after each. */
function verdicts(task: CheckTask, probes: string): string {
  return probes
    .split('')
    .map((probe) => {
      countResult(task, probe === 'p' ? 'passed' : 'failed');
      const verdict = nextStatus(task);
      if (verdict !== undefined) task.instance.record = taskOf(verdict).instance.record;
      return verdict === undefined ? '.' : verdict === 'healthy' ? 'H' : 'U';
    })
    .join('');
}

describe('with thresholds of 3 failures and 2 successes', () => {
  test.for([
    [undefined, 'pp', '.H'],
    [undefined, 'fff', '..U'],
    [undefined, 'pfpffpfff', '........U'],
    ['healthy', 'ffpffpfffff', '........U..'],
    ['healthy', 'pppp', '....'],
    ['unhealthy', 'pfpfpp', '.....H'],
    ['unhealthy', 'ffff', '....'],
  ] as const)('%s, then %s', ([recorded, probes, expected]) => {
    expect(verdicts(taskOf(recorded), probes)).toBe(expected);
  });
});

test('a check runs every second while the log has no verdict or an outdated one', () => {
  expect(probeInterval(taskOf(undefined))).toBe(1000);
  const task = taskOf('healthy');
  expect(probeInterval(task)).toBe(10_000);
  for (let time = 0; time < 3; time++) countResult(task, 'failed');
  expect(probeInterval(task)).toBe(1000);
  task.instance.record = taskOf('unhealthy').instance.record;
  expect(probeInterval(task)).toBe(10_000);
  expect(probeInterval(taskOf(undefined, { intervalMs: 500 }))).toBe(500);
});

test('the failing check of an active instance runs every second, for a program that starts slowly', () => {
  const lease = {
    serviceName: 'pay',
    instanceId: 'pay:active',
    metadata: new Map([['rollcall.campaign', '1']]),
  } as const;
  expect(probeInterval(taskOf('unhealthy', {}, lease))).toBe(1000);
  expect(probeInterval(taskOf('healthy', {}, lease))).toBe(10_000);
});
