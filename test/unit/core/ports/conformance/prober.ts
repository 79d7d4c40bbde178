// Conformance suite for Prober (src/core/ports/prober.ts).
import { describe, expect, test } from 'vitest';
import type { Prober } from '../../../../../src/core/ports/prober.ts';
import { EMPTY_HTTP_TARGET, type HttpTarget } from '../../../../../src/core/registry/index.ts';

export interface ProberHarness {
  readonly prober: Prober;
  /** Returns the port of an instance on 127.0.0.1 in the given condition. */
  readonly instance: (condition: 200 | 503 | 'hangs' | 'gone') => Promise<number>;
  /** Advances time until the promise settles. */
  readonly finish: <T>(promise: Promise<T>) => Promise<T>;
}

const target: HttpTarget = {
  ...EMPTY_HTTP_TARGET,
  path: '/',
  method: 'GET',
};

export function proberConformance(name: string, create: () => ProberHarness): void {
  describe(`${name} is a Prober`, () => {
    test.for([
      [200, 'passed', '200'],
      [503, 'failed', '503'],
      ['hangs', 'failed', 'timed out after 200 ms'],
      ['gone', 'failed', 'connection refused'],
    ] as const)('%s: %s, %s', async ([condition, result, output]) => {
      const { prober, instance, finish } = create();
      const port = await instance(condition);
      const probe = { host: '127.0.0.1', port, target, timeoutMs: 200, loopback: true };
      const outcome = await finish(prober.probe(probe));
      const isRefused = condition === 'gone' || undefined;
      expect(outcome).toEqual({ result, output, reached: true, isRefused });
    });

    test('uses the port of the target if it specifies one', async () => {
      const { prober, instance, finish } = create();
      const port = await instance(200);
      const probe = { host: '127.0.0.1', port: 1, timeoutMs: 2000, loopback: true };
      const outcome = await finish(prober.probe({ ...probe, target: { ...target, port } }));
      expect(outcome.result).toBe('passed');
    });
  });
}
