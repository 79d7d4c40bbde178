// Tests the repository's lint rules by injecting each violation into a temporary source tree.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { tempDir } from '../support/disposable.ts';
import { checkStyle } from './style-rules.ts';
import { checkImports } from './import-rules.ts';
import { checkPurity } from './purity.ts';
import { type Finding, readSourceTree, type SourceFile } from './source-tree.ts';

type Check = (files: readonly SourceFile[]) => readonly Finding[];

function findingsIn(check: Check, path: string, text: string): readonly string[] {
  using temp = tempDir('tidy');
  mkdirSync(dirname(join(temp.path, path)), { recursive: true });
  writeFileSync(join(temp.path, path), text);
  return check(readSourceTree(temp.path)).map((finding) => `${finding.line}: ${finding.problem}`);
}

const opening = '// Opens.\n';
const lines = (count: number): string => opening + 'const x = 1;\n'.repeat(count);

const badImports: readonly (readonly [path: string, statement: string, problem: string])[] = [
  ['src/raft/log.ts', "import '../ports/ports.ts';", 'raft may not import ports'],
  [
    'src/raft/log.ts',
    "import type { A } from '../registry/types.ts';",
    'raft may not import registry',
  ],
  ['src/registry/a.ts', "export * from '../raft/index.ts';", 'registry may not import raft'],
  ['src/registry/a.ts', "import './index.ts';", 'a folder may not import its own index.ts'],
  ['src/registry/codec/a.ts', "import '../index.ts';", 'a folder may not import its own index.ts'],
  ['src/registry/a.ts', "import '../config/limits.ts';", 'registry may not import config'],
  ['src/lib/ids.ts', "import '../raft/types.ts';", 'lib may not import raft'],
  [
    'src/node/peers/a.ts',
    "import '../loop/a.ts';",
    '../loop/a.ts is in a higher layer of src/node',
  ],
  ['src/node/a.ts', "import '../storage/wal/writer.ts';", 'node may not import storage'],
  ['src/node/a.ts', "const a = import('../api/grpc/server.ts');", 'node may not import api'],
  ['src/node/a.ts', "type A = import('../cli/main.ts').A;", 'node may not import cli'],
  ['src/storage/wal/a.ts', "import '../../transport/wire.ts';", 'storage may not import transport'],
  ['src/transport/a.ts', "import '../api/grpc/server.ts';", 'transport may not import api'],
  ['src/api/grpc/a.ts', "import '../../storage/a.ts';", 'api may not import storage'],
  ['src/client/a.ts', "import '../ports/ports.ts';", 'client may not import ports'],
  ['src/api/grpc/a.ts', "import '../../node/node.ts';", 'api may not import node'],
  ['src/ports/a.ts', "import '../node/core.ts';", 'ports may not import node'],
  ['src/config/a.ts', "import '../telemetry/logger.ts';", 'config may not import telemetry'],
  [
    'src/node/a.ts',
    "import { Client } from '@grpc/grpc-js';",
    'node may not use the package @grpc/grpc-js',
  ],
  ['src/client/a.ts', "import '../registry/index.ts';", 'client may not import registry'],
  ['src/client/a.ts', "import './testing/a.ts';", 'client may not import client/testing'],
  ['src/raft/a.ts', "import { pack } from 'msgpackr';", 'raft may not use the package msgpackr'],
  ['src/cli/a.ts', "import _ from 'lodash/fp.js';", 'cli may not use the package lodash'],
  ['src/cli/a.ts', "import '../lib/ids.js';", '../lib/ids.js does not end in .ts'],
  ['src/cli/a.ts', "import '../../test/a.ts';", '../../test/a.ts is outside the folders of src'],
];

describe('a forbidden import is detected', () => {
  test.for(badImports)('%s: %s', ([path, statement, problem]) => {
    expect(findingsIn(checkImports, path, `${opening}${statement}\n`)).toEqual([`2: ${problem}`]);
  });

  test('as is a folder that is not in the table', () => {
    const found = findingsIn(checkImports, 'src/plugins/a.ts', opening);
    expect(found).toEqual(['1: the folder is not in the dependency rules']);
  });

  test('while permitted imports pass', () => {
    for (const [path, statement] of [
      ['src/cli/main.ts', "import '../storage/data-dir.ts'; import { Command } from 'commander';"],
      ['src/api/grpc/a.ts', "import '../../ports/ports.ts'; import 'node:net'; import './b.ts';"],
      ['src/client/testing/a.ts', "import '../../registry/index.ts'; import '../a.ts';"],
      ['src/registry/a.ts', "import m from 'protobufjs/minimal.js'; import '../lib/ids.ts';"],
    ] as const) {
      expect(findingsIn(checkImports, path, opening + statement)).toEqual([]);
    }
  });
});

const impurities: readonly (readonly [statement: string, problem: string])[] = [
  ["import { readFileSync } from 'node:fs';", 'imports node:fs'],
  ["import { pino } from 'pino';", 'imports pino'],
  ["import 'protobufjs';", 'imports protobufjs'],
  ['const now = Date.now();', 'uses Date'],
  ['const now = new Date();', 'uses Date'],
  ['const chance = Math.random();', 'uses Math.random'],
  ['const now = performance.now();', 'uses performance'],
  ['setTimeout(work, 1);', 'uses setTimeout'],
  ['setImmediate(work);', 'uses setImmediate'],
  ['queueMicrotask(work);', 'uses queueMicrotask'],
  ['let later: Promise<void>;', 'uses Promise'],
  ['const run = async () => 1;', 'is asynchronous'],
  ['async function run() {}', 'is asynchronous'],
  ['export {}; for await (const x of y) run(x);', 'awaits'],
  ['await work();', 'awaits'],
  ["console.log('hello');", 'uses console'],
  ['const mode = process.env;', 'uses process'],
  ['const mode = table[process];', 'uses process'],
  ['const order = a.localeCompare(b);', 'uses localeCompare'],
];

describe('impure code in a core is detected', () => {
  test.for(impurities)('%s', ([statement, problem]) => {
    for (const path of ['src/raft/a.ts', 'src/registry/a.ts']) {
      expect(findingsIn(checkPurity, path, `${opening}${statement}\n`)).toEqual([`2: ${problem}`]);
    }
  });

  test('while the same words pass as property names, in comments and in other folders', () => {
    const pure = `${opening}// Math.random and Date are not used.\nconst x = { process: 1, Date: 'Date' }; x.process;\n`;
    expect(findingsIn(checkPurity, 'src/raft/a.ts', pure)).toEqual([]);
    expect(findingsIn(checkPurity, 'src/node/a.ts', 'await Promise.resolve(Date.now());')).toEqual(
      [],
    );
  });
});

const badStyles: readonly (readonly [path: string, finding: string, text: string])[] = [
  ['src/node/a.ts', '401: 401 lines, limit 400', lines(401)],
  ['test/unit/node/a.test.ts', '401: 401 lines, limit 400', lines(401)],
  ['bench/a.ts', '401: 401 lines, limit 400', lines(401)],
  ['cluster/a.ts', '401: 401 lines, limit 400', lines(401)],
  ['src/utils/a.ts', '1: the word utils is too generic', opening],
  ['test/support/test-helpers.ts', '1: the word helpers is too generic', opening],
  ['src/node/lease-manager.ts', '1: the word manager is too generic', opening],
  ['src/lib/common.ts', '1: the word common is too generic', opening],
  ['src/node/base.ts', '1: the word base is too generic', opening],
  ['src/node/leaseWheel.ts', '1: leaseWheel is not in kebab-case', opening],
  ['src/node/a.ts', '1: has no opening comment', 'const x = 1;\n'],
  ['src/node/a.ts', '2: names no issue number', `${opening}// TODO later\n`],
  ['src/node/a.ts', '2: names no issue number', `${opening}/* FIXME */\n`],
  ['src/node/a.ts', '2: exports a default', `${opening}export default 1;`],
  ['src/node/a.ts', '3: exports a default', `${opening}const x = 1;\nexport { x as default };`],
  ['src/node/a.ts', '2: declares an enum', `${opening}enum Color { red }`],
  ['src/node/a.ts', '2: uses any', `${opening}let x: any;`],
  ['src/node/a.ts', '2: uses any', `${opening}const x = y as any[];`],
  ['src/node/a.ts', '2: asserts non-null with !', `${opening}y!.z();`],
  [
    'src/node/a.ts',
    '2: imports node:events',
    `${opening}import { EventEmitter } from 'node:events';`,
  ],
  [
    'src/storage/a.ts',
    '2: reads process.env, which only src/cli/ and src/client/core/process.ts may',
    `${opening}const x = process.env;`,
  ],
  [
    'src/client/a.ts',
    '2: reads process.argv, which only src/cli/ and src/client/core/process.ts may',
    `${opening}process.argv[2];`,
  ],
  [
    'src/node/a.ts',
    '2: reads Date.now, which only src/cli/ and src/client/core/process.ts may',
    `${opening}Date.now();`,
  ],
  [
    'src/node/a.ts',
    '2: reads Math.random, which only src/cli/ and src/client/core/process.ts may',
    `${opening}Math.random();`,
  ],
];

describe('a style violation is detected', () => {
  test.for(badStyles)('%s: %s', ([path, finding, text]) => {
    expect(findingsIn(checkStyle, path, text)).toEqual([finding]);
  });

  test('while conforming code passes', () => {
    expect(findingsIn(checkStyle, 'src/node/a.ts', lines(400))).toEqual([]);
    expect(findingsIn(checkStyle, 'src/schema/gen/Any.ts', 'export default 1;')).toEqual([]);
    expect(findingsIn(checkStyle, 'src/lib/base64.ts', opening)).toEqual([]);
    expect(findingsIn(checkStyle, 'src/lib/a.ts', `${opening}// TODO: see issue #12.`)).toEqual([]);
    expect(
      findingsIn(checkStyle, 'src/cli/main.ts', `#!/usr/bin/env node\n${opening}process.env;`),
    ).toEqual([]);
  });
});
