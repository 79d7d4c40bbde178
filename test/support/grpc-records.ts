// Converts gRPC responses to the checkers' records: instances to text, watch messages to changes.
import type { Instance__Output } from '../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { ChangeRecord, WatchMessageRecord } from './checkers/history.ts';
import { contentText, LAST_RESORT, removeRecord, valueText } from './checkers/instance-text.ts';

/** The mark of a registration is in its metadata. */
const markOf = ({ metadata }: Instance__Output): string => metadata['mark'] ?? '';

/** The reason is also empty if only the result of a probe has changed. */
const isRegistration = ({ generation, revision }: Instance__Output): boolean =>
  generation === revision;

export const valueOf = (instance: Instance__Output): string =>
  valueText({
    mark: markOf(instance),
    lifecycle: instance.lifecycle.toLowerCase(),
    maintenance: instance.maintenance,
  });

/** All fields except the heartbeat time. Long metadata is reduced to its size. */
export function contentOf(instance: Instance__Output): string {
  const { service_name: serviceName, status, generation, revision, metadata } = instance;
  const known = contentText({ serviceName, status, generation, revision }, valueOf(instance));
  const pairs = Object.values(metadata);
  const bytes = pairs.reduce((sum, value) => sum + value.length, 0);
  const { host, port, ttl_ms: ttlMs, tags } = instance;
  const rank = instance.condition === 'last_resort' ? LAST_RESORT : '';
  return `${known}${rank} ${host}:${port} ttl ${ttlMs} tags ${tags.join(',')} metadata ${pairs.length}/${bytes}`;
}

export function putRecord(instance: Instance__Output, reason: string): ChangeRecord {
  return {
    kind: 'put',
    instanceId: instance.instance_id,
    mark: reason === '' && isRegistration(instance) ? markOf(instance) : reason,
    content: contentOf(instance),
    generation: Number(instance.generation),
    ttlMs: instance.ttl_ms,
  };
}

export function recordMessage(message: WatchResponse__Output, atMs: number): WatchMessageRecord {
  const changes = message.changes.flatMap(({ kind, instance, reason, actor }) => {
    if (instance === null) return [];
    const { instance_id: id } = instance;
    const record = kind === 'REMOVE' ? removeRecord(id, reason) : putRecord(instance, reason);
    return [{ ...record, actor }];
  });
  const { reset, more } = message;
  return { atMs, revision: Number(message.revision), reset, more, changes };
}
