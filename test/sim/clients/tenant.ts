// Tenants are clients with their own grants. They write their own instances, send heartbeats for
// permanent ones, list and watch.
import type { Random } from '../../../src/shared/lib/random.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import type { AccessHistory, GrantUse } from '../../support/checkers/access-checker.ts';
import { applyGroup } from '../../support/checkers/revision-order.ts';
import type { AccessAction } from '../plan/access-plan.ts';
import { type Guard, sentinelOf } from './guard.ts';
import { beat } from './keeper.ts';
import { GrantAdmin } from './grant-admin.ts';
import { anyMachine, type ClientContext, type Session } from './session.ts';
import { Watcher } from './watcher.ts';
import { write } from './writer.ts';

const CALL_TIMEOUT_MS = 2500;

export class Tenants {
  readonly #env: ClientContext;
  readonly #guard: Guard;
  readonly #admin: GrantAdmin;
  readonly #watchers: Watcher[] = [];

  constructor(env: ClientContext, guard: Guard) {
    this.#env = env;
    this.#guard = guard;
    this.#admin = new GrantAdmin(env, guard);
  }

  async perform(
    session: Session,
    random: Random,
    action: AccessAction,
    mark: string,
  ): Promise<void> {
    const env = this.#env;
    const { name } = session;
    switch (action.kind) {
      case 'close':
      case 'grant':
      case 'revoke':
        return this.#admin.perform(random, action, mark);
      case 'try':
        return write(env, { session, random, mark }, action.write);
      case 'beat': {
        const machine = anyMachine(env, random);
        await beat(env, machine, sentinelOf(action.service), revision(0), { client: name });
        return undefined;
      }
      case 'look':
      case 'admit':
        await env.api.call(anyMachine(env, random), CALL_TIMEOUT_MS, (node) =>
          action.kind === 'admit'
            ? this.#guard.changeMembers(node, name)
            : this.#guard.list(node, name, action.consistency),
        );
        return;
      case 'follow': {
        const watching = { slowMs: action.slowMs, service: '' };
        this.#watchers.push(new Watcher(env, name, random, watching, this.#guard));
      }
    }
  }

  /**
   * Whether only grants have changed since this revision, which watchers are not notified of. A
   * negative revision means that the watcher has received nothing yet.
   */
  isLast(at: number): boolean {
    if (at < 0) return false;
    const above = this.#env.leader().node?.watches.changesAbove(revision(at));
    return above !== undefined && [...above].every(({ changes }) => changes.length === 0);
  }

  get history(): AccessHistory {
    const { rights, uses } = this.#guard;
    return { rights, uses: [...uses, ...this.#watchUses()] };
  }

  /** Infers the watchers' permissions from the messages that they received. */
  *#watchUses(): Generator<GrantUse> {
    for (const { name, messages, grants } of this.#watchers) {
      const view = new Map<string, string>();
      let grant = '';
      for (const [position, { atMs, revision: at, reset, more, changes }] of messages.entries()) {
        grant = grants.findLast(({ from }) => from <= position)?.grant ?? grant;
        if (reset) view.clear();
        applyGroup(view, changes);
        if (!this.#guard.isEnabledAt(at)) continue;
        // The content starts with the service name.
        const services = new Set(
          [...view.values()].map((content) => content.split(' ', 1)[0] ?? ''),
        );
        const { allowed, denied } = this.#guard.observedReads(services, at);
        const what = `a message to ${name} at revision ${at}`;
        const span = { fromMs: Number.NEGATIVE_INFINITY, toMs: atMs, since: at };
        // If the state is sent in parts, a missing service may be in the next part.
        yield { grant, what, ...span, allowed, denied: more ? [] : denied };
      }
    }
  }
}
