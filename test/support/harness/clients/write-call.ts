// A write as a gRPC call: the same request for every attempt, and the response as comparable text.
import { createHash } from 'node:crypto';
import { type ServiceError, status } from '@grpc/grpc-js';
import { type Revision, revision } from '../../../../src/shared/lib/ids.ts';
import type { Drain } from '../../../../src/shared/schema/gen/rollcall/v1/Drain.ts';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import { rpc } from '../../grpc-client.ts';
import type { WriteAction } from '../../write-action.ts';

/** The result of a write. A rejection stored in the deduplication table also counts as a result. */
export interface WriteResponse {
  readonly text: string;
  readonly rejected: boolean;
  /** 0 for a rejection. */
  readonly revision: Revision;
  /** For a registration, in the order of its instances. */
  readonly generations: readonly Revision[];
  /** For a deregistration. */
  readonly existed: boolean | undefined;
  /**
   * For a drain, the watchers that may still consider the instance healthy. Not part of the
   * compared text, because it can change between retries.
   */
  readonly pending: number;
}

/** Rejects with a ServiceError unless the result is one that a retry would also get. */
export type WriteCall = (client: RegistryClient, timeoutMs: number) => Promise<WriteResponse>;

const number = (text: string): Revision => revision(Number(text));

/**
 * Rejections by the state machine, which are ordered through the log. INVALID_ARGUMENT means that
 * the request id was used for another request.
 */
const finalCodes: ReadonlyMap<status, string> = new Map([
  [status.NOT_FOUND, 'NOT_FOUND'],
  [status.ALREADY_EXISTS, 'ALREADY_EXISTS'],
  [status.FAILED_PRECONDITION, 'FAILED_PRECONDITION'],
  [status.INVALID_ARGUMENT, 'INVALID_ARGUMENT'],
]);

async function toResponse(call: Promise<Partial<WriteResponse>>): Promise<WriteResponse> {
  const none = {
    rejected: false,
    revision: revision(0),
    generations: [],
    existed: undefined,
    pending: 0,
  };
  try {
    const response = { ...none, ...(await call) };
    const { existed, generations } = response;
    const text = `revision ${response.revision} generations ${generations.join(',')} existed ${existed ?? '-'}`;
    return { ...response, text };
  } catch (error) {
    const { code, details } = error as ServiceError;
    const name = finalCodes.get(code);
    if (name === undefined) throw error;
    return { ...none, rejected: true, text: `${name} ${details}` };
  }
}

interface WriteOptions {
  /** The mark, or '' for no request id. */
  readonly requestId: string;
  /** 0: the call does not wait for watchers. */
  readonly drainMs: number;
  /** Additional fields of a registration. */
  readonly fields: Instance;
}

export function writeCall(
  action: WriteAction,
  mark: string,
  generation: Revision,
  { requestId, drainMs, fields }: WriteOptions,
): WriteCall {
  const drain = drainMs === 0 ? null : { timeout_ms: drainMs };
  switch (action.kind) {
    case 'register': {
      const instances = action.ids.map((id) => ({
        ...instanceOf(id, action.service, action.ttlMs, mark),
        ...fields,
      }));
      const [instance] = instances;
      if (instances.length === 1 && instance !== undefined) {
        return registerCall(instance, generation, requestId);
      }
      return batchCall(instances, requestId);
    }
    case 'deregister':
      return deregisterCall(action.id, generation, mark, requestId, drain);
    case 'setStatus':
      return statusCall(action, mark, generation, requestId, drain);
  }
}

export function registerCall(
  instance: Instance,
  ifGeneration: Revision,
  requestId: string,
): WriteCall {
  const request = { instance, if_generation: ifGeneration, request_id: requestId };
  return (client, timeoutMs) =>
    toResponse(
      rpc(client, 'register', request, timeoutMs).then((response) => ({
        revision: number(response.revision),
        generations: [number(response.generation)],
      })),
    );
}

export function deregisterCall(
  id: string,
  generation: Revision,
  reason: string,
  requestId: string,
  drain: Drain | null = null,
): WriteCall {
  const message = { instance_id: id, generation, reason, request_id: requestId, drain };
  return (client, timeoutMs) =>
    toResponse(
      rpc(client, 'deregister', message, timeoutMs).then((response) => ({
        revision: number(response.revision),
        existed: response.existed,
        pending: response.watchers_pending,
      })),
    );
}

function batchCall(instances: Instance[], requestId: string): WriteCall {
  const request = { instances, request_id: requestId };
  return (client, timeoutMs) =>
    toResponse(
      rpc(client, 'registerBatch', request, timeoutMs).then((response) => ({
        revision: number(response.revision),
        generations: response.generations.map(number),
      })),
    );
}

const STATUS_OF = { serving: 'HEALTHY', starting: 'STARTING', draining: 'DRAINING' } as const;

function statusCall(
  action: Extract<WriteAction, { readonly kind: 'setStatus' }>,
  mark: string,
  generation: Revision,
  requestId: string,
  drain: Drain | null,
): WriteCall {
  const { lifecycle, maintenance, id } = action;
  const request = {
    instance_id: id,
    generation,
    reason: mark,
    request_id: requestId,
    drain,
    status: lifecycle === undefined ? ('STATUS_UNSPECIFIED' as const) : STATUS_OF[lifecycle],
    maintenance:
      maintenance === undefined ? ('UNCHANGED' as const) : maintenance ? ('ON' as const) : 'OFF',
  } as const;
  return (client, timeoutMs) =>
    toResponse(
      rpc(client, 'setStatus', request, timeoutMs).then((response) => ({
        revision: number(response.revision),
        pending: response.watchers_pending,
      })),
    );
}

const PADDING_BYTES = 500;

/** Sizes vary widely, so that log entries span one or several sectors. */
function paddingOf(mark: string): Record<string, string> {
  const count = Number(mark.slice(mark.lastIndexOf('m') + 1));
  let left = count % 2 === 0 ? (count * 197) % 1200 : 0;
  const padding: Record<string, string> = {};
  for (let part = 0; left > 0; part++) {
    padding[`padding${part}`] = '.'.repeat(Math.min(left, PADDING_BYTES));
    left -= PADDING_BYTES;
  }
  return padding;
}

/**
 * Each registration gets a unique address, so that an address identifies its registration. IPv6 has
 * one loopback address, so these are in the local NAT64 range, which nodes do not probe by default.
 */
function addressOf(instanceId: string, mark: string): Pick<Instance, 'host' | 'port'> {
  const digest = createHash('sha1').update(`${instanceId} ${mark}`).digest();
  const [first = 0, ...others] = digest.subarray(0, 4);
  const groups = Array.from({ length: 5 }, (_, at) => 0x1000 | digest.readUInt16BE(4 + 2 * at));
  const host =
    first % 2 === 0
      ? `127.${others.join('.')}`
      : `64:ff9b:1:${groups.map((group) => group.toString(16)).join(':')}`;
  return { host, port: 1024 + (digest.readUInt16BE(18) % 60_000) };
}

export function instanceOf(
  instanceId: string,
  service: string,
  ttlMs: number,
  mark: string,
): Instance {
  return {
    service_name: service,
    instance_id: instanceId,
    ...addressOf(instanceId, mark),
    ttl_ms: ttlMs,
    lifecycle: 'SERVING',
    metadata: { mark, ...paddingOf(mark) },
    // Listing by this tag reads only this instance, and returns a revision even if it is absent.
    tags: [instanceId],
  };
}
