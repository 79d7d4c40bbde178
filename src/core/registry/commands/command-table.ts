// All replicated commands by kind. Each module exports only definitions, named after their kind.
import { FIRST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import {
  SHARES_LEVEL,
  GRANTS_LEVEL,
  JOURNAL_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { union } from '../../../shared/msgpack/codec.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { effectiveGrant } from '../access/authorize.ts';
import type {
  ApplyResult,
  Command,
  CommandBody,
  RegisterItem,
  RegistryLimits,
  CommandKind,
} from '../model/command.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { CommandSpec } from './command-spec.ts';
import * as grants from './grant-commands.ts';
import * as health from './health-commands.ts';
import * as instances from './instance-commands.ts';
import * as protection from './protection-commands.ts';
import * as registrations from './register-commands.ts';
import * as routing from './routing-commands.ts';

const COMMANDS: {
  readonly [Kind in CommandKind]: CommandSpec<Extract<CommandBody, { kind: Kind }>>;
} = {
  ...registrations,
  ...instances,
  ...health,
  ...grants,
  ...routing,
  ...protection,
};

/** The definition of the command. Pass its functions the same `body`. */
export const specOf = (body: CommandBody): CommandSpec<CommandBody> =>
  COMMANDS[body.kind] as unknown as CommandSpec<CommandBody>;

const variants = Object.entries(COMMANDS).map(([kind, { codec }]) => [kind, codec]);

export const bodyCodec = union<CommandBody>('command body', Object.fromEntries(variants));

export const requiredLevel = (body: CommandBody): number => specOf(body).level(body);

/** The minimum level for appending the command to the log, including its header fields. */
export function levelOfCommand({ header, body }: Pick<Command, 'header' | 'body'>): number {
  if (header.limits.reserveShares) return Math.max(requiredLevel(body), SHARES_LEVEL);
  if (header.grant !== undefined) return Math.max(requiredLevel(body), GRANTS_LEVEL);
  return Math.max(requiredLevel(body), header.from === '' ? FIRST_LEVEL : JOURNAL_LEVEL);
}

export const registerItems = (body: CommandBody): readonly RegisterItem[] =>
  specOf(body).registrations?.(body) ?? [];

/**
 * Returns the rejection, or undefined if the command is permitted. `grantId` is the number of the
 * client's grant, or undefined if it presented none.
 */
export function checkAccess(
  state: RegistryState,
  body: CommandBody,
  grantId: Revision | undefined,
): ApplyResult | undefined {
  if (state.grants.access === undefined) return undefined;
  const { authorize, needsNoGrant } = specOf(body);
  if (authorize === 'internal' || needsNoGrant?.(body)) return undefined;
  const grant = effectiveGrant(state, grantId);
  if (grant === undefined) return { kind: 'unknownCaller', revision: state.revision };
  return authorize(state, grant, body);
}

/** The result of a command that is rejected or changes nothing, or undefined if it may write. */
export const noopResult = (
  state: RegistryState,
  body: CommandBody,
  grantId: Revision | undefined,
  limits: RegistryLimits,
): ApplyResult | undefined =>
  checkAccess(state, body, grantId) ?? specOf(body).dryRun?.(state, body, limits);
