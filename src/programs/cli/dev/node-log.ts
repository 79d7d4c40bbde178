// Size-limited log file of a development node, rotated with one previous file kept.
import { closeSync, fstatSync, openSync, renameSync, writeSync } from 'node:fs';
import { Writable } from 'node:stream';
import { toError } from '../../../shared/lib/errors.ts';
import { regularFilePath } from '../../../shared/lib/regular-file.ts';

const MAX_BYTES = 8 << 20;

/** Appends to the file at `given`, and rotates it to NAME.1 when it reaches `maxBytes`. */
export function openNodeLog(given: string, maxBytes = MAX_BYTES): Writable {
  const path = regularFilePath(given);
  let file = openSync(path, 'a');
  let size = fstatSync(file).size;
  const append = (chunk: Buffer): void => {
    if (size > 0 && size + chunk.length > maxBytes) {
      closeSync(file);
      renameSync(path, regularFilePath(`${path}.1`));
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
