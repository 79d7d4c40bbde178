// Session workload: clients read or write on one node, then read on another with a minimum
// revision. No response may be older than that revision (G11).
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';
import { runOpenLoop } from './pace.ts';
import { pick, pickWeighted } from './pick.ts';
import {
  type ReadRequest,
  type Consistency,
  getCall,
  listAll,
  recordFailedRead,
  recordRead,
  readOptions,
} from './reads.ts';
import { eraAt, LEASE_TTL_MS, SERVICES, Targets } from './targets.ts';
import { write } from './write.ts';

const PAUSE_MS = 30;
/** Per session. */
const MAX_OPEN = 8;
/** A node receives a leader heartbeat about every 50 ms. */
const MAX_STALENESS_MS = 500;

interface Session {
  readonly client: string;
  readonly random: Random;
  readonly targets: Targets;
  /** The highest revision that the session has observed. */
  seen: number;
  position: number;
}

/** Starts all sessions of this process. */
export function startSessions(ctx: ClientContext): void {
  const { name, sessions, seed } = ctx.settings;
  const targets = new Targets(name);
  for (let position = 0; position < sessions; position++) {
    const random = seededRandom(seed + 49_979_687 * (position + 1));
    const client = `${name}.session${position}`;
    const session = { client, random, targets, seen: 0, position };
    const pace = { pauseMs: PAUSE_MS, maxOpen: MAX_OPEN, random };
    ctx.work.start(runOpenLoop(ctx.work, pace, () => step(ctx, session)));
  }
}

const steps = [
  [3, getOne],
  [5, listOne],
  [2, listService],
  [1, writeOwn],
] as const;

/** Runs one operation on the next node. */
async function step(ctx: ClientContext, session: Session): Promise<void> {
  session.position++;
  try {
    await pickWeighted(session.random, steps)(ctx, session);
  } catch (error) {
    recordFailedRead(ctx, session.client, error);
  }
}

function readOf(session: Session, scope: Pick<ReadRequest, 'service' | 'instanceId'>): ReadRequest {
  const { client, random, seen } = session;
  const levels = ['linearizable', 'linearizable', 'linearizable', 'bounded', 'stale'] as const;
  const consistency: Consistency = pick(random, levels);
  const minRevision = random.next() < 0.6 ? seen : 0;
  const bound = consistency === 'bounded' ? { maxStalenessMs: MAX_STALENESS_MS } : {};
  return { client, consistency, minRevision, ...bound, ...scope, invokedAtMs: monotonicMs() };
}

function randomId({ random, targets }: Session): string {
  const era = eraAt(monotonicMs());
  return pickWeighted(random, [
    [6, targets.contended],
    [2, targets.leased],
    [2, targets.own],
  ])(random, era);
}

function observe(session: Session, revision: number): void {
  session.seen = Math.max(session.seen, revision);
}

async function getOne(ctx: ClientContext, session: Session): Promise<void> {
  const read = readOf(session, { instanceId: randomId(session) });
  const response = await getCall(ctx.nodes.at(session.position), read);
  if (response === undefined) {
    ctx.counters.reads++;
    return;
  }
  const { instance, revision } = response;
  recordRead(ctx, read, Number(revision), instance === null ? [] : [instance]);
  observe(session, Number(revision));
}

/** Lists one instance by its tag, which returns a revision even if the instance is absent. */
async function listOne(ctx: ClientContext, session: Session): Promise<void> {
  const id = randomId(session);
  const read = readOf(session, { instanceId: id });
  await list(ctx, session, read, { tags: [id] });
}

async function listService(ctx: ClientContext, session: Session): Promise<void> {
  const all = session.random.next() < 0.1;
  const service = pick(session.random, SERVICES);
  const read = readOf(session, all ? {} : { service });
  await list(ctx, session, read, all ? {} : { services: [service] });
}

async function list(
  ctx: ClientContext,
  session: Session,
  read: ReadRequest,
  selector: { readonly tags?: string[]; readonly services?: string[] },
): Promise<void> {
  const request = { selector, read: readOptions(read) };
  const response = await listAll(ctx.nodes.at(session.position), request);
  recordRead(ctx, read, Number(response.revision), response.instances);
  observe(session, Number(response.revision));
}

/** Later reads on any node must be no older than this write. */
async function writeOwn(ctx: ClientContext, session: Session): Promise<void> {
  const { client, random } = session;
  const job = { client, random, mark: ctx.nextMark(), searched: false };
  const response = await write(ctx, job, {
    kind: 'register',
    ids: [`r.${client}`],
    service: pick(random, SERVICES),
    ttlMs: LEASE_TTL_MS,
    generation: 'any',
    retries: false,
  });
  if (response !== undefined) observe(session, response.revision);
}
