// Command levels version the set of commands and their semantics, because a state machine cannot
// skip a command that it does not understand. A log entry raises the cluster's level once every
// member supports the new level. The level never decreases. The levels are listed in
// shared/model/levels/command-levels.ts.
import { FIRST_LEVEL, NEWEST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import {
  REPORTED_CHECKS_LEVEL,
  STORED_NODES_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { RegisterItem } from './command.ts';
import type { InstanceBody } from '../instance/types.ts';
import { INSTANCE_FIELDS } from '../../../shared/model/instance/instance-fields.ts';
import { levelOfCheck } from '../../../shared/model/instance/stored-check.ts';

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

const NEWER_FIELDS = INSTANCE_FIELDS.flatMap(({ key, level }) =>
  level ? [{ key: key as keyof InstanceBody, level }] : [],
);

/**
 * Returns `level` if this version supports it, otherwise throws UnknownFormatError. `where` names
 * the source for the error message.
 */
export function requireKnownLevel(level: number, where: string): number {
  if (level >= FIRST_LEVEL && level <= NEWEST_LEVEL) return level;
  throw new UnknownFormatError(where, `commands of level ${level}`, `levels up to ${NEWEST_LEVEL}`);
}
