// The grpc.health.v1 service. The overall status (service name "") is SERVING while this node is
// ready, which needs no leader, like stale reads and watches. The Registry service is SERVING only
// if a leader is also known.
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { FairLimit } from '../../shared/scheduling/fair-limit.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { serviceNames } from '../../shared/schema/service-names.ts';
import { ownerOf } from '../auth/principal.ts';
import { isReady } from '../handlers/health.ts';
import { type HandlerContext, callerOf, checkMessageSize, failCall, unary } from './call.ts';
import { decoderOf } from './request-decoder.ts';
import { encoderOf } from './response-encoder.ts';
import type { OpenStreams } from '../handlers/open-streams.ts';

type ServingStatus = 'serving' | 'not_serving' | 'service_unknown';

const decodeCheck = decoderOf('HealthCheckRequest');
const encodeHealth = encoderOf('HealthCheckResponse');
const encodeHealthList = encoderOf('HealthListResponse');

/** The service names that have a health status. */
const HEALTH_SERVICE_NAMES = ['', serviceNames.registry] as const;

export class HealthService {
  readonly #context: HandlerContext;
  readonly #streams: OpenStreams;
  /**
   * One callback per open Watch, run whenever the status may have changed. A callback sends nothing
   * if the status is the same as before.
   */
  readonly #watches = new Set<() => void>();
  readonly #slots: FairLimit;
  #stopping = false;

  constructor(context: HandlerContext, streams: OpenStreams) {
    this.#context = context;
    this.#streams = streams;
    this.#slots = new FairLimit(context.limits.healthWatches);
    context.node.onHealthChange(() => this.#notifyWatchers());
  }

  /** Reports NOT_SERVING for all services from now on. */
  stop(): void {
    this.#stopping = true;
    this.#notifyWatchers();
  }

  handlers() {
    return {
      Check: unary(this.#context, async (bytes) => {
        const state = this.#stateOf(decodeCheck(bytes, this.#context.limits).service);
        if (state === 'service_unknown') throw new RegistryError('notFound', 'no such service');
        return encodeHealth({ status: state });
      }),
      List: unary(this.#context, async () => {
        const statuses = HEALTH_SERVICE_NAMES.map(
          (name) => [name, { status: this.#stateOf(name) }] as const,
        );
        return encodeHealthList({ statuses: Object.fromEntries(statuses) });
      }),
      Watch: this.#watch(),
    };
  }

  #stateOf(name: string): ServingStatus {
    const status = this.#context.node.status();
    const isUp = isReady(status) && !this.#stopping;
    if (name === '') return isUp ? 'serving' : 'not_serving';
    if (name === serviceNames.registry) {
      return isUp && status.leaderId !== '' ? 'serving' : 'not_serving';
    }
    return 'service_unknown';
  }

  #notifyWatchers(): void {
    for (const watch of this.#watches) watch();
  }

  #watch(): Method {
    const begin = (call: Call, request: Buffer): void => {
      let lastSent: ServingStatus | undefined;
      let name: string;
      const fail = (error: unknown): void => {
        cleanUp();
        failCall(this.#context, call, error);
      };
      const sendStatus = (): void => {
        const state = this.#stateOf(name);
        if (state === lastSent) return;
        // Backpressure: a slow client gets only the latest status, once it resumes reading.
        if (call.pendingBytes > 0) return call.whenFlushed(sendStatus);
        lastSent = state;
        call.write(encodeHealth({ status: state }));
      };
      const owner = ownerOf(this.#context, callerOf(call, this.#context.clock));
      const claim = { owner, evict: () => fail(this.#limitError()) };
      const cleanUp = (): void => {
        this.#slots.release(claim);
        this.#watches.delete(sendStatus);
        this.#streams.remove(fail);
      };
      try {
        name = decodeCheck(checkMessageSize(this.#context, request), this.#context.limits).service;
        if (!this.#slots.acquire(claim)) throw this.#limitError();
      } catch (error) {
        fail(error);
        return;
      }
      this.#watches.add(sendStatus);
      call.onCancel = cleanUp;
      sendStatus();
      this.#streams.add(fail);
    };
    return { requests: 'one', begin };
  }

  #limitError(): RegistryError {
    const problem = `too many health watches on this node, limit ${this.#context.limits.healthWatches}`;
    return new RegistryError('resourceExhausted', problem);
  }
}
