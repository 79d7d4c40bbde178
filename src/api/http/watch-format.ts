// Encodes watch messages as server-sent events (WHATWG HTML, "Server-sent events"). The id is the
// resume token and the data is one WatchResponse. The watch hub encodes each change once for all
// watchers.
import type { ProjectedChange, WatchFormat, WatchMessage } from '../../ports/watch-hub.ts';
import { jsonText } from '../../lib/json-text.ts';
import { encodeIdentity, encodeInstance } from './encode.ts';

function encodeChange(change: ProjectedChange): Buffer {
  const instance =
    change.kind === 'put'
      ? encodeInstance(change.record.encoded)
      : encodeIdentity(change.namespace, change.serviceName, change.instanceId);
  const { kind, reason, actor } = change;
  return Buffer.from(
    `{"kind":"${kind}","instance":${instance},"reason":${jsonText(reason)},"actor":${jsonText(actor)}}`,
  );
}

const COMMA = Buffer.from(',');
const END = Buffer.from(']}\n\n');

function encodeMessage({ revision, resumeToken, reset, more, changes }: WatchMessage): Buffer {
  const event = reset ? 'reset' : changes.length > 0 ? 'change' : 'progress';
  const head = `event: ${event}\nid: ${resumeToken}\ndata: {"revision":"${revision}","resume_token":"${resumeToken}","reset":${reset},"more":${more},"changes":[`;
  const parts: Uint8Array[] = [Buffer.from(head)];
  for (const [position, change] of changes.entries()) {
    if (position > 0) parts.push(COMMA);
    parts.push(change);
  }
  parts.push(END);
  return Buffer.concat(parts);
}

/** A singleton, because the hub uses it as a cache key. */
export const eventWatchFormat: WatchFormat = { encodeChange, encodeMessage };
