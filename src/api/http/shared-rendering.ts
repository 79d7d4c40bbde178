// Shares one rendering of the metrics among the requests that wait together
// (docs/design/overload.md).
import type { Slicer } from '../../shared/scheduling/time-slicing.ts';
import type { Requester } from '../handlers/run-query.ts';
import { RequestQueue } from '../listener/request-queue.ts';

/**
 * Returns a function that resolves with the result of a rendering that began after its call. Only a
 * few calls resolve per slice, because each then sends a large response. The next rendering begins
 * once they all have.
 */
export function shareRendering<T>(
  slicer: Slicer,
  render: () => Promise<T>,
): (requester: Requester) => Promise<T> {
  const responses = new RequestQueue(slicer, 'scrape');
  /** Resolves in a later slice, after all earlier turns. */
  const turnOf = (requester: Requester): Promise<void> =>
    new Promise((resolve) =>
      responses.add({}, resolve, () => {
        if (!requester.hasGivenUp()) return false;
        resolve();
        return true;
      }),
    );
  let lastCall: Promise<void> = Promise.resolve();
  /** The rendering that has not begun yet. */
  let next: Promise<T> | undefined;
  return (requester) => {
    next ??= lastCall.then(async () => {
      await turnOf(requester);
      next = undefined;
      return render();
    });
    const result = next;
    lastCall = Promise.allSettled([result]).then(() => turnOf(requester));
    return lastCall.then(() => result);
  };
}
