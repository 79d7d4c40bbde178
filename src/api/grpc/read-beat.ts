// Hand-written decoder for rollcall.v1.Beat, one instance's heartbeat. Heartbeats are most of a
// node's traffic, and the general decoder takes twice as long.
import { revision } from '../../shared/lib/ids.ts';
import type { BeatInput } from '../validation/request-types.ts';
import {
  type Reader,
  bytesTag,
  MalformedMessageError,
  varintTag,
  readRevision,
  readText,
} from '../validation/wire-reader.ts';

const BEAT_FIELDS = 4;

/**
 * Returns undefined, consuming nothing, if the beat has extra fields. The caller then falls back to
 * the general decoder, which limits the number of unknown fields.
 */
export function readBeat(reader: Reader, end: number): BeatInput | undefined {
  const start = reader.pos;
  const beat = { namespace: '', instanceId: '', generation: revision(0), selfRegistered: false };
  for (let fields = 0; reader.pos < end; fields++) {
    if (fields === BEAT_FIELDS) {
      reader.pos = start;
      return undefined;
    }
    const tag = reader.uint32();
    if (tag === bytesTag(1)) beat.namespace = readText(reader, 'namespace');
    else if (tag === bytesTag(2)) beat.instanceId = readText(reader, 'instance_id');
    else if (tag === varintTag(3)) beat.generation = readRevision(reader);
    else if (tag === varintTag(4)) beat.selfRegistered = reader.bool();
    else reader.skipType(tag & 7);
  }
  if (reader.pos !== end)
    throw new MalformedMessageError('a field extends past the end of its Beat message');
  return beat;
}
