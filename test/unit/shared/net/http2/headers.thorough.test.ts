// HPACK: the examples of RFC 7541, invalid field blocks, the dynamic table and the encoder.
import { describe, expect, test } from 'vitest';
import { ERROR_CODE, ConnectionError } from '../../../../../src/shared/net/http2/codes.ts';
import { HpackDecoder } from '../../../../../src/shared/net/http2/hpack-decoder.ts';
import { indexableField, HpackEncoder } from '../../../../../src/shared/net/http2/hpack-encoder.ts';
import type { HeaderField } from '../../../../../src/shared/net/http2/header-field.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { collectGarbage } from '../../../../support/collect-garbage.ts';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');
const lines = (fields: readonly HeaderField[] | undefined): readonly string[] | undefined =>
  fields?.map(({ name, value }) => `${name}: ${value}`);

/** The continuation bytes of an integer whose prefix is all ones (RFC 7541, 5.1). */
const number = (rest: number): Buffer => Buffer.from([(rest & 127) | 128, rest >>> 7]);

const GET = [':method: GET', ':scheme: http', ':path: /', ':authority: www.example.com'];
const SECURE = [
  ':method: GET',
  ':scheme: https',
  ':path: /index.html',
  ':authority: www.example.com',
  'custom-key: custom-value',
];
const location = 'location: https://www.example.com';
const response = (status: string, second: string): readonly string[] => [
  `:status: ${status}`,
  'cache-control: private',
  `date: Mon, 21 Oct 2013 20:13:${second} GMT`,
  location,
];
const cookie = 'set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1';

describe('the examples of RFC 7541', () => {
  test.for([
    [
      'requests, C.3',
      '',
      [
        ['8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d', GET],
        ['8286 84be 5808 6e6f 2d63 6163 6865', [...GET, 'cache-control: no-cache']],
        ['8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65', SECURE],
      ],
    ],
    [
      'Huffman-coded requests, C.4',
      '',
      [
        ['8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff', GET],
        ['8286 84be 5886 a8eb 1064 9cbf', [...GET, 'cache-control: no-cache']],
        ['8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf', SECURE],
      ],
    ],
    [
      'Huffman-coded responses with a 256-byte table, C.6',
      '3fe1 01',
      [
        [
          '4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6 2d1b ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3',
          response('302', '21'),
        ],
        ['4883 640e ffc1 c0bf', response('307', '21')],
        [
          '88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab 77ad 94e7 821d d7f2 e6c7 b335 dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f 9587 3160 65c0 03ed 4ee5 b106 3d50 07',
          [...response('200', '22'), 'content-encoding: gzip', cookie],
        ],
      ],
    ],
  ] as const)('%s', ([, before, blocks]) => {
    const decoder = new HpackDecoder(4096);
    for (const [at, [block, expected]] of blocks.entries()) {
      expect(lines(decoder.decode(hex((at === 0 ? before : '') + block)))).toEqual(expected);
    }
  });
});

describe('an invalid field block', () => {
  test.for([
    ['an unterminated integer', 'ff ff ff ff ff ff ff ff'],
    ['an index beyond the table', 'be'],
    ['index 0', '80'],
    ['a truncated string', '40 05 6162'],
    ['a table size over the limit', '3f e2 1f'],
    ['a table size update after a field', '82 20'],
    ['a string that contains EOS', '40 84 ffff ffff 00'],
    ['Huffman padding of more than 7 bits', '40 82 1fff 00'],
    ['Huffman padding of zeros', '40 81 00 00'],
  ] as const)('%s is a connection error', ([, block]) => {
    const decode = (): unknown => new HpackDecoder(4096).decode(hex(block));
    expect(decode).toThrow(ConnectionError);
    expect(decode).toThrow(expect.objectContaining({ code: ERROR_CODE.compression }));
  });

  test('never throws anything but a connection error', () => {
    const random = seededRandom(1);
    let rejected = 0;
    for (let round = 0; round < 5000; round++) {
      const block = Buffer.from(
        Array.from({ length: 1 + Math.floor(random.next() * 40) }, () =>
          Math.floor(random.next() * 256),
        ),
      );
      try {
        new HpackDecoder(4096).decode(block);
      } catch (error) {
        expect(error).toBeInstanceOf(ConnectionError);
        rejected += 1;
      }
    }
    expect(rejected).toBeGreaterThan(1000);
    expect(rejected).toBeLessThan(5000);
  });
});

test('the dynamic table evicts its oldest entry exactly when its size is exceeded', () => {
  const keep = (value: Buffer): Buffer =>
    Buffer.concat([hex('4001 61 7f'), number(value.length - 127), value]);
  const filled = (last: number): HpackDecoder => {
    const decoder = new HpackDecoder(1 << 20);
    // Each entry has an overhead of 32 bytes.
    for (const [at, size] of [1000, 1000, last].entries()) {
      decoder.decode(keep(Buffer.alloc(size, `${at}`)));
    }
    return decoder;
  };
  // A total of 4096 bytes, and then 4097.
  expect(filled(1997).decode(hex('c0'))?.[0]?.value).toMatch(/^0+$/);
  const full = filled(1998);
  expect(() => full.decode(hex('c0'))).toThrow(ConnectionError);
  expect(full.decode(hex('bf'))?.[0]?.value).toMatch(/^1+$/);
  for (let more = 0; more < 1000; more++) full.decode(keep(Buffer.alloc(130, `${more} `)));
  const latest = full.decode(hex('be bf c0'))?.map(({ value }) => value.slice(0, 4));
  expect(latest).toEqual(['999 ', '998 ', '997 ']);
});

test('a block over the size limit is decoded but not returned', () => {
  const encoder = new HpackEncoder();
  const decoder = new HpackDecoder(4096);
  const long = { name: 'a', value: 'b'.repeat(5000) };
  const kept = indexableField('c', 'd');
  expect(decoder.decode(Buffer.from(encoder.encode([kept, long])))).toBeUndefined();
  // The next block references an entry from the discarded one.
  const next = Buffer.from(encoder.encode([kept]));
  expect(next).toHaveLength(1);
  expect(lines(decoder.decode(next))).toEqual(['c: d']);
});

test('evicted entries are freed', async () => {
  const decoder = new HpackDecoder(65_536);
  // A literal with incremental indexing that is larger than the table.
  const block = Buffer.concat([hex('40 01 61 7f a1 9b 01'), Buffer.alloc(20_000, 'b')]);
  const refs = Array.from({ length: 5 }, () => {
    const [field] = decoder.decode(block) ?? [];
    return new WeakRef(field ?? {});
  });
  await collectGarbage();
  expect(refs.filter((ref) => ref.deref() !== undefined)).toEqual([]);
  expect(decoder.decode(hex('82'))).toHaveLength(1);
});

describe('encoded common fields', () => {
  const common = ['one', 'two', 'three'].map((name) => indexableField(name, `${name} of them`));
  const status = indexableField(':status', '200');
  const once = { name: 'grpc-message', value: 'x'.repeat(300) };

  test('round-trip, and take one byte after the first time', () => {
    const encoder = new HpackEncoder();
    const decoder = new HpackDecoder(4096);
    const blocks = [
      [status, ...common.slice(0, 2)],
      [...common, once],
      common,
      [status, ...common],
    ];
    for (const fields of blocks) {
      const block = Buffer.from(encoder.encode(fields));
      expect(lines(decoder.decode(block))).toEqual(lines(fields));
    }
    expect(encoder.encode([status, ...common])).toHaveLength(4);
  });

  test('are sent as literals if the peer has a smaller table', () => {
    const encoder = new HpackEncoder();
    const decoder = new HpackDecoder(4096);
    decoder.decode(Buffer.from(encoder.encode(common)));
    encoder.setMaxTableSize(100);
    // Starts with a dynamic table size update to 0.
    expect(encoder.encode([])).toEqual(hex('20'));
    for (const round of [1, 2]) {
      const block = Buffer.from(encoder.encode(common));
      expect(block.length, `round ${round}`).toBeGreaterThan(20);
      expect(lines(decoder.decode(block))).toEqual(lines(common));
    }
  });

  test('are never evicted', () => {
    const encoder = new HpackEncoder();
    const decoder = new HpackDecoder(1 << 20);
    const many = Array.from({ length: 200 }, (_, at) =>
      indexableField(`name-${at}`, 'v'.repeat(50)),
    );
    for (const round of [1, 2]) {
      const block = Buffer.from(encoder.encode(many));
      expect(lines(decoder.decode(block)), `round ${round}`).toEqual(lines(many));
    }
  });
});
