// Golden transcripts: each *.transcript file holds a scenario's commands, each followed by the
// nodes' indented output. UPDATE_TRANSCRIPTS=1 regenerates the files; review the diff before
// committing.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { runScript } from './script.ts';

const folder = import.meta.dirname;
const files = readdirSync(folder).filter((name) => name.endsWith('.transcript'));
const update = process.env['UPDATE_TRANSCRIPTS'] === '1';

describe('transcripts', () => {
  test.for(files)('%s matches', (file) => {
    const path = join(folder, file);
    const golden = readFileSync(path, 'utf8');
    const actual = runScript(golden);
    if (update) writeFileSync(path, actual);
    else expect(actual).toBe(golden);
  });

  test('a modified transcript is detected', () => {
    const path = join(folder, 'election.transcript');
    const golden = readFileSync(path, 'utf8');
    expect(runScript(golden.replaceAll('granted', 'refused'))).toBe(golden);
    expect(runScript(golden.replace('propose n1 a', 'propose n1 z'))).not.toBe(golden);
  });
});
