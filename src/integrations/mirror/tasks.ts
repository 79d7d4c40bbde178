// Runs the concurrent loops of a mirror.

/** Runs the tasks until the signal is aborted or one of them ends. Rejects if any task does. */
export async function runTogether(
  signal: AbortSignal,
  tasks: readonly ((signal: AbortSignal) => Promise<void>)[],
): Promise<void> {
  const running = tasks.map((task) => ({ task, controller: new AbortController() }));
  const abort = (): void => {
    for (const { controller } of running) controller.abort();
  };
  if (signal.aborted) return;
  signal.addEventListener('abort', abort, { once: true });
  const results = await Promise.allSettled(
    running.map(({ task, controller }) => task(controller.signal).finally(abort)),
  );
  signal.removeEventListener('abort', abort);
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

/** Processes the items in order, `concurrency` at a time. */
export async function forEachConcurrently<T>(
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const remaining = items.values();
  const worker = async (): Promise<void> => {
    for (const item of remaining) await work(item);
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, items.length) }, worker));
}
