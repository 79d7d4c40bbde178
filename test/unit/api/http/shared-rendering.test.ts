// Which rendering of the metrics a request gets, and how many requests get it in one time slice.
import { expect, test } from 'vitest';
import { shareRendering } from '../../../../src/api/http/shared-rendering.ts';
import { Slicer } from '../../../../src/shared/scheduling/time-slicing.ts';

const WAITING = { hasGivenUp: (): boolean => false };

function manualRendering() {
  const deferred: (() => void)[] = [];
  const slicer = new Slicer({ now: () => 0, defer: (callback) => void deferred.push(callback) });
  const renderings: { resolve(text: string): void; reject(error: Error): void }[] = [];
  const render = shareRendering(
    slicer,
    () => new Promise<string>((resolve, reject) => renderings.push({ resolve, reject })),
  );
  const results: string[] = [];
  return {
    renderings,
    results,
    request(this: void, count: number, requester = WAITING): void {
      for (let n = 0; n < count; n++) {
        render(requester).then(
          (text) => results.push(text),
          (error: Error) => results.push(error.message),
        );
      }
    },
    /** Runs one slice, and returns how many requests have their result. */
    async slice(this: void): Promise<number> {
      await new Promise(setImmediate);
      for (const callback of deferred.splice(0)) callback();
      await new Promise(setImmediate);
      return results.length;
    },
  };
}

test('waiting requests share a rendering, and four of them get it per slice', async () => {
  const { renderings, request, slice } = manualRendering();
  request(10);
  await slice();
  renderings[0]?.resolve('first');
  expect([await slice(), await slice(), await slice()]).toEqual([4, 8, 10]);
  expect(renderings).toHaveLength(1);
});

test('requests whose clients have given up do not use up a slice', async () => {
  const { renderings, request, slice } = manualRendering();
  request(10, { hasGivenUp: () => true });
  request(1);
  await slice();
  renderings[0]?.resolve('first');
  expect(await slice()).toBe(11);
});

test.each(['succeeds', 'fails'])(
  'a request that arrives during a rendering that %s gets the next one',
  async (outcome) => {
    const { renderings, results, request, slice } = manualRendering();
    request(1);
    await slice();
    request(2);
    await slice();
    expect(renderings).toHaveLength(1);
    if (outcome === 'succeeds') renderings[0]?.resolve('first');
    else renderings[0]?.reject(new Error('first'));
    await slice();
    await slice();
    renderings[1]?.resolve('second');
    await slice();
    expect(results).toEqual(['first', 'second', 'second']);
  },
);
