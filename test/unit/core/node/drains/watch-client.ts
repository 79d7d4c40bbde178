// A test client that routes by a watch: it tracks healthy instances, acknowledges revisions and
// resumes on other nodes.
import { revision } from '../../../../../src/shared/lib/ids.ts';
import type {
  ProjectedChange,
  WatchCursor,
  WatchMessage,
  WatchUser,
} from '../../../../../src/core/ports/watch-hub.ts';
import type { RegistryNode } from '../../../../../src/core/ports/registry-node.ts';
import { selector } from '../catalogue.ts';

const format = {
  encodeChange: (change: ProjectedChange): Uint8Array =>
    Buffer.from(
      change.kind === 'put'
        ? `${change.record.instanceId} ${change.record.status}`
        : change.instanceId,
    ),
  encodeMessage: ({ changes, ...message }: WatchMessage): Uint8Array =>
    Buffer.from(JSON.stringify([message, ...changes.map((one) => Buffer.from(one).toString())])),
};

export class WatchClient {
  /** The healthy instances received so far. It acts on them when it acknowledges. */
  readonly healthy = new Set<string>();
  #cursor: WatchCursor | undefined;
  #stream = 0;
  #received = { revision: revision(0), resumeToken: '' };
  #ackedToken = '';
  readonly #user: WatchUser | undefined;
  readonly #progressMs: number | undefined;

  /** Without `progressMs`, the node takes it for an SDK of 0.2.0. */
  constructor(node: RegistryNode, user?: WatchUser, progressMs?: number) {
    this.#progressMs = progressMs;
    this.#user = user;
    this.moveTo(node);
  }

  /** The previous connection breaks. */
  moveTo(node: RegistryNode): void {
    const stream = ++this.#stream;
    this.#cursor?.close('broken');
    this.#cursor = node.watches.open({
      selector: selector(),
      resumeToken: this.#ackedToken,
      format,
      sink: {
        write: (bytes) => {
          if (stream === this.#stream) this.#onMessage(Buffer.from(bytes).toString());
          return true;
        },
        end: () => undefined,
      },
      acknowledges: true,
      progressMs: this.#progressMs,
      ...(this.#user && { user: this.#user }),
    });
  }

  /** Simulates the death of its process. */
  vanish(): void {
    this.#stream++;
    this.#cursor?.close('broken');
  }

  acknowledge(inUse: readonly string[] = []): void {
    this.#ackedToken = this.#received.resumeToken;
    this.#cursor?.acknowledge(this.#received.revision, inUse);
  }

  #onMessage(text: string): void {
    const [message, ...changes] = JSON.parse(text) as [WatchMessage, ...string[]];
    if (message.reset) this.healthy.clear();
    for (const change of changes) {
      const [id = '', status] = change.split(' ');
      if (status === 'healthy') this.healthy.add(id);
      else this.healthy.delete(id);
    }
    this.#received = message;
  }
}
