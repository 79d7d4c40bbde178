// An in-memory WalFiles that separates written from durable data, so that a test can simulate power
// cuts and torn writes, and fail or count any call.
import type { WalFile, WalFileMode, WalFiles } from '../../src/core/storage/wal/wal-files.ts';

interface Content {
  /** What a reader sees. */
  bytes: Buffer;
  /** What survives a power cut. */
  durable: Buffer;
}

const SECTOR = 512;

/** Makes only the written range durable. */
function makeDurable(content: Content, position: number, bytes: Uint8Array): void {
  const end = position + bytes.length;
  if (end > content.durable.length) {
    const more = Buffer.alloc(end - content.durable.length);
    content.durable = Buffer.concat([content.durable, more]);
  }
  content.durable.set(bytes, position);
}

/** A directory change that has not been synced yet. */
interface NameChange {
  readonly removed: string;
  readonly added: { readonly path: string; readonly content: Content } | undefined;
}

/** One disk call, as passed to the fault hook. */
export interface DiskCall {
  readonly action: 'write' | 'sync' | 'open' | 'read' | 'rename' | 'remove' | 'syncDirectory';
  /** For a rename, the new name. */
  readonly path: string;
  /** Writes only. */
  readonly bytes?: Uint8Array;
  /** Reads and writes only. */
  readonly position?: number;
}

export class MemoryDisk implements WalFiles {
  #names = new Map<string, Content>();
  #durableNames = new Map<string, Content>();
  #pending: NameChange[] = [];
  readonly directories = new Set<string>();
  readonly calls: DiskCall[] = [];
  /** Fault hook: throws or waits to disrupt a call, and may modify the disk first. */
  fault: (call: DiskCall) => void | Promise<void> = () => undefined;

  /**
   * Discards all unsynced data and invalidates open files. `survives` can keep parts of it: it is
   * called for each directory change (path '') and for each unsynced sector of a file.
   */
  cutPower(survives: (path: string) => boolean = () => false): void {
    for (const change of this.#pending.splice(0)) if (survives('')) this.#commitName(change);
    this.#names = new Map(this.#durableNames);
    for (const [path, content] of this.#names) {
      const { bytes, durable } = content;
      for (let at = 0; at < bytes.length; at += SECTOR) {
        const end = Math.min(at + SECTOR, bytes.length);
        const sector = bytes.subarray(at, end);
        if (sector.equals(durable.subarray(at, end)) || !survives(path)) continue;
        makeDurable(content, at, sector);
      }
      content.bytes = Buffer.from(content.durable);
    }
  }

  /** The bytes of a file. Modify them to simulate corruption. */
  bytesOf(path: string): Buffer {
    return this.#content(path).bytes;
  }

  /** Simulates a torn write: the bytes become visible and durable without being acknowledged. */
  tearWrite(path: string, position: number, bytes: Uint8Array): void {
    const content = this.#content(path);
    content.bytes.set(bytes, position);
    makeDurable(content, position, bytes);
  }

  replace(path: string, bytes: Uint8Array): void {
    const content = { bytes: Buffer.from(bytes), durable: Buffer.from(bytes) };
    this.#names.set(path, content);
    this.#durableNames.set(path, content);
  }

  drop(path: string): void {
    this.#names.delete(path);
    this.#durableNames.delete(path);
  }

  /** An independent disk with the same files. */
  copy(): MemoryDisk {
    const other = new MemoryDisk();
    for (const [path, content] of this.#names) other.replace(path, content.bytes);
    return other;
  }

  paths(): readonly string[] {
    return [...this.#names.keys()].toSorted();
  }

  async makeDirectory(directory: string): Promise<void> {
    this.directories.add(directory);
  }

  async list(directory: string): Promise<readonly string[]> {
    const prefix = `${directory}/`;
    return this.paths()
      .filter((path) => path.startsWith(prefix))
      .map((path) => path.slice(prefix.length));
  }

  async open(path: string, mode: WalFileMode): Promise<WalFile> {
    await this.#call({ action: 'open', path });
    if (mode === 'create') {
      if (this.#names.has(path)) throw new Error(`EEXIST: ${path}`);
      this.#rename({
        removed: path,
        added: { path, content: { bytes: Buffer.alloc(0), durable: Buffer.alloc(0) } },
      });
    }
    const content = this.#content(path);
    return {
      size: content.bytes.length,
      read: async (target, position) => {
        await this.#call({ action: 'read', path, position });
        return content.bytes.copy(target, 0, position, position + target.length);
      },
      write: async (bytes, position) => {
        // Copy like the kernel does: the caller may reuse the buffer after the call returns.
        const copy = Buffer.from(bytes);
        await this.#call({ action: 'write', path, bytes: copy, position });
        const end = position + copy.length;
        if (end > content.bytes.length) {
          content.bytes = Buffer.concat([content.bytes, Buffer.alloc(end - content.bytes.length)]);
        }
        copy.copy(content.bytes, position);
        if (mode === 'durable') makeDurable(content, position, copy);
      },
      sync: async () => {
        await this.#call({ action: 'sync', path });
        content.durable = Buffer.from(content.bytes);
      },
      close: async () => undefined,
    };
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#call({ action: 'rename', path: to });
    this.#rename({ removed: from, added: { path: to, content: this.#content(from) } });
  }

  async remove(path: string): Promise<void> {
    await this.#call({ action: 'remove', path });
    if (this.#names.has(path)) this.#rename({ removed: path, added: undefined });
  }

  async syncDirectory(directory: string): Promise<void> {
    const prefix = `${directory}/`;
    const covered = this.#pending.filter(({ removed }) => removed.startsWith(prefix));
    await this.#call({ action: 'syncDirectory', path: directory });
    // Another sync, or a power cut, may have settled some of them meanwhile.
    const settled = new Set(covered.filter((change) => this.#pending.includes(change)));
    for (const change of settled) this.#commitName(change);
    this.#pending = this.#pending.filter((change) => !settled.has(change));
  }

  #rename(change: NameChange): void {
    this.#names.delete(change.removed);
    if (change.added !== undefined) this.#names.set(change.added.path, change.added.content);
    this.#pending.push(change);
  }

  #commitName({ removed, added }: NameChange): void {
    this.#durableNames.delete(removed);
    if (added !== undefined) this.#durableNames.set(added.path, added.content);
  }

  async #call(call: DiskCall): Promise<void> {
    this.calls.push(call);
    await this.fault(call);
  }

  #content(path: string): Content {
    const content = this.#names.get(path);
    if (content === undefined) {
      throw Object.assign(new Error(`ENOENT: ${path}`), { code: 'ENOENT' });
    }
    return content;
  }
}
