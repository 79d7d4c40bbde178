// Command levels version the set of commands and their semantics, because a state machine cannot
// skip a command that it does not understand. A log entry raises the cluster's level once every
// member supports the new level. The level never decreases. See "Command levels" in
// docs/reference/compatibility.md.
import { UnknownFormatError } from '../../shared/lib/unknown-format.ts';
import { NODE_SERVICE, STORED_NODES_LEVEL } from '../../shared/model/stored-node.ts';
import type { RegisterItem } from './command.ts';
import type { InstanceBody } from './types.ts';
import { camelCase } from '../../shared/lib/camel-case.ts';
import { INSTANCE_FIELDS } from '../../shared/model/instance/instance-fields.ts';
import { levelOfCheck } from '../../shared/model/instance/stored-check.ts';

/** The level of a new cluster, and of versions that predate levels. */
export const FIRST_LEVEL = 1;
/** The highest level that this version supports. */
export const NEWEST_LEVEL = 19;
/** From this level on, commands carry the client's address and changes are journaled. */
export const JOURNAL_LEVEL = 5;

/** From this level on, every member supports leader quiescence. */
export const QUIESCENCE_LEVEL = 7;

/** From this level on, grant changes are recorded in an audit log. */
export const GRANT_CHANGES_LEVEL = 8;

/** From this level on, an access rule can have the `dns` permission. */
export const DNS_RULE_LEVEL = 10;

/** From this level on, service definitions exist. */
export const DEFINITIONS_LEVEL = 11;

/**
 * From this level on, there are permanent instances, origins, reported checks and warnings, and
 * each check keeps its own result on re-registration.
 */
export const REPORTED_CHECKS_LEVEL = 12;

/** From this level on, an access rule can have the `backup` permission. */
export const BACKUP_RULE_LEVEL = 13;

/** From this level on, every member can load a record with text that starts with U+FEFF. */
export const EXACT_TEXT_LEVEL = 14;

/**
 * From this level on, the maintenance flag of an agent without instances expires, a command can
 * leave the flag as it is, and the `operate` permission can end it.
 */
export const AGENT_EXPIRY_LEVEL = 14;

/** From this level on, a definition never reuses a version of a deleted one with its name. */
export const UNIQUE_VERSIONS_LEVEL = 14;

/** From this level on, an instance record states its condition. */
export const CONDITION_LEVEL = 15;

/** From this level on, an entry limits its work on definitions, and follow-up entries do the rest. */
export const FOLLOW_UP_LEVEL = 16;

/** From this level on, a service definition can have a call policy. */
export const CALL_POLICY_LEVEL = 17;

export { STORED_NODES_LEVEL };

/** From this level on, an instance without a port does not reduce the share of its subset. */
export const PORT_SHARES_LEVEL = 19;

/** From this level on, grants exist and a command carries the grant that requested it. */
export const GRANTS_LEVEL = 6;

/** The part of a RegisterItem that describes its body. */
export function summarizeBody(body: InstanceBody): Pick<RegisterItem, 'checks' | 'level'> {
  const { checks } = body;
  const names = checks.length === 0 ? {} : { checks: checks.map(({ name }) => name) };
  const hasLongTimeout = checks.some(({ timeoutMs, intervalMs }) => timeoutMs > intervalMs);
  let level = hasLongTimeout ? REPORTED_CHECKS_LEVEL : 0;
  if (body.serviceName === NODE_SERVICE && body.origin?.agent) level = STORED_NODES_LEVEL;
  for (const field of NEWER_FIELDS) if (body[field.key]) level = Math.max(level, field.level);
  for (const check of checks) level = Math.max(level, levelOfCheck(check));
  return level === 0 ? names : { level, ...names };
}

const NEWER_FIELDS = INSTANCE_FIELDS.flatMap(({ name, level }) =>
  level ? [{ key: camelCase(name) as keyof InstanceBody, level }] : [],
);

/**
 * Returns `level` if this version supports it, otherwise throws UnknownFormatError. `where` names
 * the source for the error message.
 */
export function requireKnownLevel(level: number, where: string): number {
  if (level >= FIRST_LEVEL && level <= NEWEST_LEVEL) return level;
  throw new UnknownFormatError(where, `commands of level ${level}`, `levels up to ${NEWEST_LEVEL}`);
}
