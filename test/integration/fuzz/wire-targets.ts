// Fuzz targets for network input: peer messages, log entry payloads, client tokens and requests.
import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { Packr } from 'msgpackr';
import { defaultLimits } from '../../support/default-limits.ts';
import { decode } from '../../support/request-decoders.ts';
import { parseAddMember, parseMemberId } from '../../../src/api/validation/cluster.ts';
import {
  parseBeat,
  parseDeregister,
  parseRead,
  parseRegister,
  parseRegisterBatch,
  parseSelector,
  parseSetStatus,
  parseTarget,
} from '../../../src/api/validation/request.ts';
import { defaultSelector } from '../../../src/api/validation/request-types.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import { InvariantError } from '../../../src/shared/lib/assert.ts';
import { nodeId } from '../../../src/shared/lib/ids.ts';
import { RegistryError } from '../../../src/shared/model/protocol/registry-error.ts';
import { UnknownFormatError } from '../../../src/shared/lib/unknown-format.ts';
import { membershipOf } from '../../../src/core/ports/cluster-record.ts';
import { decodePageToken } from '../../../src/core/ports/page-token.ts';
import { decodeResumeToken, digestOf } from '../../../src/core/ports/watch-token.ts';
import { decodeCommand } from '../../../src/core/registry/index.ts';
import { clientConstructors } from '../../../src/shared/schema/clients.ts';
import { frameToArray } from '../../../src/core/transport/frame-wire.ts';
import { decodeMessage, encodeFrames, WireError } from '../../../src/core/transport/wire.ts';
import { samplesInHex } from '../golden/samples.ts';
import { sampleFrames } from '../../support/peer-frames.ts';
import { peerFrame } from '../../unit/core/transport/frame-arbitraries.ts';
import { mutated } from './mutation.ts';
import { type Target, target, unlessRejected } from './target.ts';

const samples = await samplesInHex();
const sampled = (name: string): Buffer => Buffer.from(samples[name] ?? '', 'hex');

const messages = [
  sampled('hello'),
  sampled('refusal'),
  ...sampleFrames.flatMap((frame) => [...encodeFrames([frame], 1 << 20)]),
];

const packr = new Packr({ useRecords: false });
/** Unexpected values to substitute for valid ones. */
const oddValue = fc.oneof(
  fc.constantFrom<unknown>(
    null,
    true,
    '',
    [],
    [[]],
    -1,
    0.5,
    Number.MAX_SAFE_INTEGER,
    2 ** 60,
    Number.NaN,
  ),
  fc.maxSafeInteger(),
  fc.uint8Array({ maxLength: 9 }).map((bytes) => Buffer.from(bytes)),
  fc.array(fc.nat(20), { maxLength: 4 }),
  fc.date({ noInvalidDate: true }),
);

/** Replaces the nested value at `path` with `odd`. */
function replaceAt(value: unknown, path: readonly number[], odd: unknown): unknown {
  const [step, ...rest] = path;
  if (step === undefined || !Array.isArray(value) || value.length === 0) return odd;
  const at = step % (value.length + 1);
  if (at === value.length) return [...(value as unknown[]), odd];
  return (value as unknown[]).map((part, position) =>
    position === at ? replaceAt(part, rest, odd) : part,
  );
}

const oddMessage = fc
  .tuple(peerFrame, fc.array(fc.nat(12), { minLength: 1, maxLength: 5 }), oddValue)
  .map(([frame, path, odd]) => {
    const packed = packr.pack(replaceAt([2, frameToArray(frame)], path, odd));
    const length = [
      (packed.length & 0x7f) | 0x80,
      ((packed.length >>> 7) & 0x7f) | 0x80,
      packed.length >>> 14,
    ];
    return Buffer.concat([Buffer.of(0x0a, ...length), packed]);
  });

const payloads = [sampled('command'), sampled('cluster record'), sampled('membership')];

async function readPayload(bytes: Buffer): Promise<void> {
  const self = { nodeId: nodeId('n1'), incarnation: 'a' };
  await unlessRejected(() => decodeCommand(bytes), InvariantError, UnknownFormatError);
  await unlessRejected(() => membershipOf(bytes, self), InvariantError, UnknownFormatError);
}

const digest = digestOf('a selector');
const listing = { clusterUuid: '0123456789abcdef0123456789abcdef', selectorDigest: digest };
const rawTokens = ['resume token', 'page token'].map((name) =>
  Buffer.from(sampled(name).toString(), 'base64url'),
);

/** Encodes the bytes as a token with a valid checksum. */
function checksummedToken(bytes: Buffer): string {
  if (bytes.length >= 4) bytes.writeUInt32BE(crc32(bytes.subarray(0, -4)), bytes.length - 4);
  return bytes.toString('base64url');
}

async function readToken(text: string): Promise<void> {
  await unlessRejected(() => decodeResumeToken(text, digest), RegistryError);
  await unlessRejected(() => decodePageToken(text, listing, 3), RegistryError);
  await unlessRejected(() => decodePageToken(text, listing, 2), RegistryError);
}

const { service } = clientConstructors().Registry;
const instance = {
  namespace: 'default',
  service_name: 'payments',
  instance_id: 'pay-1',
  host: '10.0.0.1',
  port: 8080,
  metadata: { region: 'eu', empty: '' },
  tags: ['blue', 'grün'],
  ports: { admin: 9000 },
  weight: 7,
  ttl_ms: 5000,
};
const selector = {
  namespace: '*',
  services: ['a', 'b'],
  tags: ['x'],
  statuses: [1, 2],
  metadata: { a: 'b' },
};
const requests = [
  service.Register.requestSerialize({ instance, request_id: 'r1', if_generation: 7 }),
  service.RegisterBatch.requestSerialize({
    instances: [instance, instance, instance],
    request_id: 'b',
  }),
  service.Heartbeat.requestSerialize({ beats: [{ instance_id: 'pay-1', generation: 2 ** 40 }] }),
  service.Deregister.requestSerialize({
    instance_id: 'pay-1',
    reason: 'gone',
    drain: { timeout_ms: 5 },
  }),
  service.SetStatus.requestSerialize({ instance_id: 'pay-1', status: 1, maintenance: 1 }),
  service.Watch.requestSerialize({
    selector: selector as never,
    resume_token: 't',
    acknowledge: 9,
  }),
  service.ListInstances.requestSerialize({
    selector: selector as never,
    page_size: 7,
    page_token: 'p',
  }),
];

const limits = defaultLimits;
/** Decodes and validates each request as its handler does. */
const handlers: readonly ((bytes: Buffer) => unknown)[] = [
  (bytes) => parseRegister(decode.register(bytes, limits), limits),
  (bytes) => runSteps(parseRegisterBatch(runSteps(decode.registerBatch(bytes, limits)), limits)),
  (bytes) => decode.heartbeat(bytes, limits).beats.map((beat) => parseBeat(beat, limits)),
  (bytes) => parseDeregister(decode.deregister(bytes, limits), limits),
  (bytes) => parseSetStatus(decode.setStatus(bytes, limits), limits),
  (bytes) => {
    const { selector: wanted, read } = decode.watch(bytes, limits);
    parseRead(read);
    return wanted && parseSelector(wanted, limits);
  },
  (bytes) => parseSelector(decode.listInstances(bytes, limits).selector ?? defaultSelector, limits),
  (bytes) => parseRead(decode.listServices(bytes, limits).read),
  (bytes) => parseTarget(decode.getInstance(bytes, limits), limits),
  (bytes) => parseAddMember(decode.addMember(bytes, limits).member),
  (bytes) => parseMemberId(decode.memberId(bytes, limits).nodeId),
  (bytes) => decode.healthCheck(bytes, limits),
];

export const wireTargets: readonly Target[] = [
  target({
    name: 'peer-messages',
    what: 'peer messages with mutated bytes or replaced fields',
    cases: fc.oneof(mutated(messages), oddMessage),
    run: async (bytes) => {
      await unlessRejected(() => decodeMessage(bytes), WireError);
    },
  }),
  target({
    name: 'entries',
    what: 'log entry payloads: commands and cluster records',
    cases: mutated(payloads),
    run: readPayload,
  }),
  target({
    name: 'tokens',
    what: 'resume and page tokens, with invalid and valid checksums',
    cases: fc.oneof(
      mutated(rawTokens).map((bytes) => bytes.toString('base64url')),
      mutated(rawTokens).map(checksummedToken),
      mutated(rawTokens.map((bytes) => Buffer.from(bytes.toString('base64url')))).map(String),
      fc.string({ unit: 'binary', maxLength: 300 }),
    ),
    run: readToken,
  }),
  target({
    name: 'requests',
    what: 'decoding and validation of client requests',
    cases: mutated(requests),
    run: async (bytes) => {
      for (const handle of handlers) await unlessRejected(() => handle(bytes), RegistryError);
    },
  }),
];
