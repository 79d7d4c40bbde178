// Pagination workload: each page comes from another node, and all must share one revision.
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';
import { type ReadRequest, listCall, recordFailedRead, recordRead, readOptions } from './reads.ts';

const PAUSE_MS = 500;
const MAX_PAGES = 60;

/** Starts all paginating clients of this process. */
export function startPaginators(ctx: ClientContext): void {
  const { name, walkers, seed } = ctx.settings;
  for (let position = 0; position < walkers; position++) {
    const random = seededRandom(seed + 67_867_967 * (position + 1));
    ctx.work.start(runPaginator(ctx, `${name}.walker${position}`, random));
  }
}

async function runPaginator(ctx: ClientContext, client: string, random: Random): Promise<void> {
  const { work } = ctx;
  for (let position = 0; !work.stopping; position++) {
    await work.pause(2 * PAUSE_MS * random.next());
    if (work.stopping) return;
    try {
      await listPages(ctx, client, random, position);
    } catch (error) {
      recordFailedRead(ctx, client, error);
    }
  }
}

async function listPages(
  ctx: ClientContext,
  client: string,
  random: Random,
  first: number,
): Promise<void> {
  const consistency = 'linearizable';
  const read: ReadRequest = { client, consistency, minRevision: 0, invokedAtMs: monotonicMs() };
  const found: Instance__Output[] = [];
  const pageSize = random.integer(4, 16);
  let token = '';
  let revision = 0;
  for (let page = 0; page < MAX_PAGES; page++) {
    const request = {
      selector: {},
      read: readOptions(read),
      page_size: pageSize,
      page_token: token,
    };
    const response = await listCall(ctx.nodes.at(first + page), request);
    const at = Number(response.revision);
    if (page > 0 && at !== revision) {
      // Record this as a read below its minimum revision, which the checkers report.
      const torn = { ...read, minRevision: Math.max(at, revision) };
      recordRead(ctx, torn, Math.min(at, revision), response.instances);
      return;
    }
    revision = at;
    found.push(...response.instances);
    token = response.next_page_token;
    if (token === '') {
      recordRead(ctx, read, revision, found);
      return;
    }
  }
}
