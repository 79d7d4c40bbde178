// Builds the change records of the checkers' tests.
import type { ChangeRecord } from './history.ts';

export function putOf(instanceId: string, mark: string, content: string): ChangeRecord {
  return { kind: 'put', instanceId, mark, content };
}

export function removalOf(instanceId: string, mark: string): ChangeRecord {
  return { kind: 'remove', instanceId, mark, content: '' };
}
