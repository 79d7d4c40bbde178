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

const upward = (from: string, to: string): string =>
  `the layer ${from} may not import the layer ${to}`;

const badImports: readonly (readonly [path: string, statement: string, problem: string])[] = [
  ['src/core/raft/log.ts', "import '../ports/ports.ts';", 'raft may not import ports'],
  [
    'src/core/raft/log.ts',
    "import type { A } from '../registry/types.ts';",
    'raft may not import registry',
  ],
  ['src/core/registry/a.ts', "export * from '../raft/index.ts';", 'registry may not import raft'],
  ['src/core/registry/a.ts', "import './index.ts';", 'a folder may not import its own index.ts'],
  [
    'src/core/registry/codec/a.ts',
    "import '../index.ts';",
    'a folder may not import its own index.ts',
  ],
  [
    'src/core/registry/a.ts',
    "import '../../shared/config/a.ts';",
    'registry may not import config',
  ],
  ['src/core/raft/a.ts', "import '../../shared/model/a.ts';", 'raft may not import model'],
  ['src/shared/lib/ids.ts', "import '../../core/raft/types.ts';", upward('shared', 'core')],
  [
    'src/core/node/peers/a.ts',
    "import '../loop/a.ts';",
    'in src/core/node, loop is not below peers',
  ],
  ['src/core/node/a.ts', "import '../storage/wal/writer.ts';", 'node may not import storage'],
  ['src/core/node/a.ts', "const a = import('../../api/grpc/server.ts');", upward('core', 'api')],
  [
    'src/core/node/a.ts',
    "type A = import('../../programs/cli/a.ts').A;",
    upward('core', 'programs'),
  ],
  [
    'src/core/storage/wal/a.ts',
    "import '../../transport/wire.ts';",
    'storage may not import transport',
  ],
  ['src/core/transport/a.ts', "import '../../api/grpc/server.ts';", upward('core', 'api')],
  ['src/api/grpc/a.ts', "import '../../core/storage/a.ts';", 'api may not import storage'],
  ['src/api/grpc/a.ts', "import '../../core/node/node.ts';", 'api may not import node'],
  ['src/api/grpc/a.ts', "import '../../integrations/xds/a.ts';", upward('api', 'integrations')],
  ['src/api/grpc/a.ts', "import '../../client/index.ts';", upward('api', 'client')],
  ['src/api/grpc/a.ts', "import '../http/a.ts';", 'in src/api, http is not below grpc'],
  ['src/api/auth/a.ts', "import '../handlers/a.ts';", 'in src/api, handlers is not below auth'],
  ['src/client/a.ts', "import '../api/auth/a.ts';", upward('client', 'api')],
  ['src/client/a.ts', "import '../integrations/mirror/a.ts';", upward('client', 'integrations')],
  ['src/client/a.ts', "import '../core/ports/ports.ts';", 'only client/testing may import core'],
  ['src/integrations/xds/a.ts', "import '../dns/a.ts';", 'the integration xds may not import dns'],
  [
    'src/integrations/mirror/a.ts',
    "import '../consul/format/a.ts';",
    'the integration mirror may not import consul',
  ],
  [
    'src/integrations/consul/format/a.ts',
    "import '../api/a.ts';",
    'consul/format may not import consul/api',
  ],
  [
    'src/core/node/a.ts',
    "import '../../shared/model/levels/replay-levels.ts';",
    'only replay and stored formats depend on a level up to MIN_LEVEL',
  ],
  ['src/core/ports/a.ts', "import '../node/core.ts';", 'ports may not import node'],
  ['src/shared/config/a.ts', "import '../telemetry/logger.ts';", 'config may not import telemetry'],
  [
    'src/core/node/a.ts',
    "import { Client } from '@grpc/grpc-js';",
    'node may not use the package @grpc/grpc-js',
  ],
  ['src/client/a.ts', "import '../core/registry/index.ts';", 'only client/testing may import core'],
  ['src/client/a.ts', "import './testing/a.ts';", 'client may not import client/testing'],
  [
    'src/core/raft/a.ts',
    "import { pack } from 'msgpackr';",
    'raft may not use the package msgpackr',
  ],
  ['src/programs/cli/a.ts', "import _ from 'lodash/fp.js';", 'cli may not use the package lodash'],
  ['src/programs/cli/a.ts', "import '../lib/ids.js';", '../lib/ids.js does not end in .ts'],
  [
    'src/programs/cli/a.ts',
    "import '../../../test/a.ts';",
    '../../../test/a.ts is outside the folders of src',
  ],
];

describe('a forbidden import is detected', () => {
  test.for(badImports)('%s: %s', ([path, statement, problem]) => {
    expect(findingsIn(checkImports, path, `${opening}${statement}\n`)).toEqual([`2: ${problem}`]);
  });

  test.for(['src/plugins', 'src/integrations/eureka', 'src/api/graphql'])(
    'as is %s, which is not in the table',
    (folder) => {
      const found = findingsIn(checkImports, `${folder}/a.ts`, opening);
      expect(found).toEqual(['1: the folder is not in the dependency rules']);
    },
  );

  test('while permitted imports pass', () => {
    for (const [path, statement] of [
      [
        'src/programs/cli/main.ts',
        "import '../../core/storage/data-dir.ts'; import { Command } from 'commander';",
      ],
      [
        'src/api/grpc/a.ts',
        "import '../../core/ports/ports.ts'; import 'node:net'; import './b.ts';",
      ],
      ['src/client/testing/a.ts', "import '../../core/registry/index.ts'; import '../a.ts';"],
      [
        'src/core/registry/a.ts',
        "import m from 'protobufjs/minimal.js'; import '../../shared/lib/ids.ts';",
      ],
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
    for (const path of ['src/core/raft/a.ts', 'src/core/registry/a.ts']) {
      expect(findingsIn(checkPurity, path, `${opening}${statement}\n`)).toEqual([`2: ${problem}`]);
    }
  });

  test('while the same words pass as property names, in comments and in other folders', () => {
    const pure = `${opening}// Math.random and Date are not used.\nconst x = { process: 1, Date: 'Date' }; x.process;\n`;
    expect(findingsIn(checkPurity, 'src/core/raft/a.ts', pure)).toEqual([]);
    expect(
      findingsIn(checkPurity, 'src/core/node/a.ts', 'await Promise.resolve(Date.now());'),
    ).toEqual([]);
  });
});

const badStyles: readonly (readonly [path: string, finding: string, text: string])[] = [
  ['src/core/node/a.ts', '401: 401 lines, limit 400', lines(401)],
  ['test/unit/node/a.test.ts', '401: 401 lines, limit 400', lines(401)],
  ['test/bench/a.ts', '401: 401 lines, limit 400', lines(401)],
  ['cluster/a.ts', '401: 401 lines, limit 400', lines(401)],
  ['src/utils/a.ts', '1: the word utils is too generic', opening],
  ['test/support/test-helpers.ts', '1: the word helpers is too generic', opening],
  ['src/core/node/lease-manager.ts', '1: the word manager is too generic', opening],
  ['src/shared/lib/common.ts', '1: the word common is too generic', opening],
  ['src/core/node/base.ts', '1: the word base is too generic', opening],
  ['src/core/node/leaseWheel.ts', '1: leaseWheel is not in kebab-case', opening],
  ['src/core/node/a.ts', '1: has no opening comment', 'const x = 1;\n'],
  ['src/core/node/a.ts', '2: names no issue number', `${opening}// TODO later\n`],
  ['src/core/node/a.ts', '2: names no issue number', `${opening}/* FIXME */\n`],
  ['src/core/node/a.ts', '2: exports a default', `${opening}export default 1;`],
  [
    'src/core/node/a.ts',
    '3: exports a default',
    `${opening}const x = 1;\nexport { x as default };`,
  ],
  ['src/core/node/a.ts', '2: declares an enum', `${opening}enum Color { red }`],
  ['src/core/node/a.ts', '2: uses any', `${opening}let x: any;`],
  ['src/core/node/a.ts', '2: uses any', `${opening}const x = y as any[];`],
  ['src/core/node/a.ts', '2: asserts non-null with !', `${opening}y!.z();`],
  [
    'src/core/node/a.ts',
    '2: imports node:events',
    `${opening}import { EventEmitter } from 'node:events';`,
  ],
  [
    'src/core/storage/a.ts',
    '2: reads process.env, which only src/programs/cli/ and src/client/core/process.ts may',
    `${opening}const x = process.env;`,
  ],
  [
    'src/client/a.ts',
    '2: reads process.argv, which only src/programs/cli/ and src/client/core/process.ts may',
    `${opening}process.argv[2];`,
  ],
  [
    'src/core/node/a.ts',
    '2: reads Date.now, which only src/programs/cli/ and src/client/core/process.ts may',
    `${opening}Date.now();`,
  ],
  [
    'src/core/node/a.ts',
    '2: reads Math.random, which only src/programs/cli/ and src/client/core/process.ts may',
    `${opening}Math.random();`,
  ],
];

describe('a style violation is detected', () => {
  test.for(badStyles)('%s: %s', ([path, finding, text]) => {
    expect(findingsIn(checkStyle, path, text)).toEqual([finding]);
  });

  test('while conforming code passes', () => {
    expect(findingsIn(checkStyle, 'src/core/node/a.ts', lines(400))).toEqual([]);
    expect(findingsIn(checkStyle, 'src/shared/schema/gen/Any.ts', 'export default 1;')).toEqual([]);
    expect(findingsIn(checkStyle, 'src/shared/lib/base64.ts', opening)).toEqual([]);
    expect(
      findingsIn(checkStyle, 'src/shared/lib/a.ts', `${opening}// TODO: see issue #12.`),
    ).toEqual([]);
    expect(
      findingsIn(
        checkStyle,
        'src/programs/cli/main.ts',
        `#!/usr/bin/env node\n${opening}process.env;`,
      ),
    ).toEqual([]);
  });
});
