// Dispatches the client actions of a plan.
import type { Random } from '../../../src/shared/lib/random.ts';
import type { ApplyResult, CommandBody } from '../../../src/core/registry/index.ts';
import { setCondition } from './checked.ts';
import { changeDefinition } from './definer.ts';
import { drain } from './drainer.ts';
import { beatOnce, keep, registerAgain, serve } from './keeper.ts';
import type { ClientAction } from '../plan/plan.ts';
import { read, listPages } from './reader.ts';
import { anyMachine, type ClientContext, type Session } from './session.ts';
import type { Reply } from './sim-api.ts';
import { write, type WriteJob } from './writer.ts';

const SEND_TIMEOUT_MS = 1500;
const RETRY_MS = 50;

type Sender = Pick<WriteJob, 'session' | 'random'>;

const send = (
  env: ClientContext,
  { session, random }: Sender,
  body: CommandBody,
  options = { requestId: '', actor: '', from: '' },
): Promise<Reply<ApplyResult>> =>
  env.api.call(anyMachine(env, random), SEND_TIMEOUT_MS, (node) =>
    env.guard === undefined
      ? node.writes.execute(body, options)
      : env.guard.write(node, session.name, body, options.requestId),
  );

async function unprotect(env: ClientContext, sender: Sender): Promise<void> {
  while (!env.stopping()) {
    const reply = await send(env, sender, { kind: 'setProtection', isOn: false, lastResortMs: 0 });
    if (reply.kind === 'value' && reply.value.kind === 'updated') return;
    await env.timeline.sleep(RETRY_MS, undefined, 'client retry');
  }
}

/** `number` is the action's number in the plan. */
export async function perform(
  env: ClientContext,
  session: Session,
  random: Random,
  action: ClientAction,
  number: number,
): Promise<void> {
  switch (action.kind) {
    case 'register':
    case 'deregister':
    case 'setStatus':
      return write(env, { session, random, mark: `m${number}` }, action);
    case 'define':
    case 'undefine':
      return changeDefinition(env, { session, random, mark: `m${number}` }, action);
    case 'send': {
      const mark = `m${number}`;
      // With a request id, a command that changes nothing also enters the log.
      const options = { requestId: number % 2 === 0 ? mark : '', actor: mark, from: mark };
      await send(env, { session, random }, action.body, options);
      return undefined;
    }
    case 'unprotect':
      return unprotect(env, { session, random });
    case 'drain':
      return drain(env, { session, random, mark: `m${number}` }, action.service);
    case 'registerAgain':
      return registerAgain(env, session, random, action.id);
    case 'beat':
      return beatOnce(env, random, action.id, action.generation);
    case 'keep':
      return keep(env, random, { instanceId: action.id, ...action });
    case 'serve': {
      const { id: instanceId, service, ttlMs, to, forMs } = action;
      const serving = { instanceId, service, ttlMs, to, forMs, mark: `m${number}` };
      return serve(env, session, random, serving);
    }
    case 'get': {
      const { id: instanceId, consistency } = action;
      return read(env, session, random, { instanceId, consistency });
    }
    case 'list': {
      const { service, consistency } = action;
      const query = service === '' ? { consistency } : { service, consistency };
      return read(env, session, random, query);
    }
    case 'walk':
      return listPages(env, session, random, action.pageSize);
    case 'fare':
      return setCondition(env.instances, action.id, action.condition);
  }
}
