// The encoded endpoints of one service and port, updated one instance at a time.
import { MAX_XDS_INSTANCES, canonicalIp, portOf } from '../../model/endpoint.ts';
import { decodeEndpoint, type InstanceRecord } from '../../registry/index.ts';
import { encodeEndpoint } from './encode.ts';

interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly weight: number;
}

export class EndpointTable {
  readonly #portName: string;
  /** By instance id. */
  readonly #listed = new Map<string, Endpoint>();
  /** Instances beyond MAX_XDS_INSTANCES, which wait for a listed one to leave. */
  readonly #overflow = new Map<string, Endpoint>();
  /**
   * gRPC rejects duplicate addresses, so instances that share one are merged. The encoding is kept
   * as Latin-1, because a small Buffer would retain its whole pool.
   */
  readonly #byAddress = new Map<string, { readonly weight: number; readonly encoded: string }>();
  #encoded: Buffer | undefined;

  constructor(portName: string) {
    this.#portName = portName;
  }

  /** The same object for as long as the endpoints are unchanged. */
  get encoded(): Buffer {
    this.#encoded ??= Buffer.from(
      Array.from(this.#byAddress.values(), ({ encoded }) => encoded).join(''),
      'latin1',
    );
    return this.#encoded;
  }

  /** `record` is undefined if the instance is no longer in the service. */
  update(id: string, record: InstanceRecord | undefined): void {
    const before = this.#listed.get(id);
    const after = record && this.#endpointOf(record);
    if (before && before.host === after?.host && before.port === after.port) {
      this.#listed.set(id, after);
      return this.#addWeight(after, after.weight - before.weight);
    }
    if (before !== undefined) this.#addWeight(before, -before.weight);
    this.#listed.delete(id);
    this.#overflow.delete(id);
    if (after !== undefined) this.#overflow.set(id, after);
    if (this.#listed.size === MAX_XDS_INSTANCES) return;
    const [next] = this.#overflow;
    if (next === undefined) return;
    this.#overflow.delete(next[0]);
    this.#listed.set(...next);
    this.#addWeight(next[1], next[1].weight);
  }

  #endpointOf({ status, encoded }: InstanceRecord): Endpoint | undefined {
    if (status !== 'healthy') return undefined;
    const instance = decodeEndpoint(encoded);
    const host = canonicalIp(instance.host);
    const port = portOf(instance, this.#portName || undefined);
    const { weight } = instance;
    return host !== undefined && port && weight > 0 ? { host, port, weight } : undefined;
  }

  #addWeight({ host, port }: Endpoint, added: number): void {
    if (added === 0) return;
    const key = `${host}:${port}`;
    const weight = (this.#byAddress.get(key)?.weight ?? 0) + added;
    this.#encoded = undefined;
    if (weight === 0) return void this.#byAddress.delete(key);
    const encoded = encodeEndpoint(host, port, weight).toString('latin1');
    this.#byAddress.set(key, { weight, encoded });
  }
}
