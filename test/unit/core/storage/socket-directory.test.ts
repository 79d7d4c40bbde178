// Unix sockets in a directory whose path is too long for a socket address, with /proc and, as on
// macOS, without it.
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { dirname, join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { openSocketDirectory } from '../../../../src/core/storage/data-dir/socket-directory.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { hasProc } from '../../../support/process-state.ts';

const parent = tempDirForEach('sockets');
const variants = hasProc ? [true, false] : [false];

test.for(variants)(
  'a socket is reachable after its alias is gone (/proc: %s)',
  async (usesProc) => {
    const directory = relative('.', join(parent, 'Application Support', 'ü'.repeat(100)));
    mkdirSync(directory, { recursive: true });
    const first = openSocketDirectory(directory, usesProc);
    const path = first.pathOf('lock.sock');
    const server = createServer((socket) => socket.end()).listen(path);
    await once(server, 'listening');
    first.close();
    if (!usesProc) expect(existsSync(dirname(dirname(path)))).toBe(false);
    expect(readdirSync(directory)).toEqual(['lock.sock']);

    const second = openSocketDirectory(directory, usesProc);
    await once(connect(second.pathOf('lock.sock')).resume(), 'end');
    second.close();
    await once(server.close(), 'close');
  },
);
