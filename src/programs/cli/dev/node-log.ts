// Size-limited log file of a development node, rotated with one previous file kept.
import { closeSync, fstatSync, openSync, renameSync, writeSync } from 'node:fs';
import { Writable } from 'node:stream';
import { toError } from '../../../shared/lib/errors.ts';

const MAX_BYTES = 8 << 20;

/** Appends to `path`, and rotates it to `path.1` when it reaches `maxBytes`. */
export function openNodeLog(path: string, maxBytes = MAX_BYTES): Writable {
  let file = openSync(path, 'a');
  let size = fstatSync(file).size;
  const append = (chunk: Buffer): void => {
    if (size > 0 && size + chunk.length > maxBytes) {
      closeSync(file);
      renameSync(path, `${path}.1`);
      file = openSync(path, 'a');
      size = 0;
    }
    writeSync(file, chunk);
    size += chunk.length;
  };
  return new Writable({
    write(chunk: Buffer, _encoding, done) {
      try {
        append(chunk);
        done();
      } catch (error) {
        done(toError(error));
      }
    },
    final(done) {
      closeSync(file);
      done();
    },
  });
}
