// Encodes watch messages as server-sent events (WHATWG HTML, "Server-sent events"). The id is the
// resume token and the data is one WatchResponse. The watch hub encodes each change once for all
// watchers.
import type { ProjectedChange, WatchFormat, WatchMessage } from '../../core/ports/watch-hub.ts';
import { jsonText } from '../../shared/text/json-text.ts';
import { encodeIdentity, encodeInstance } from './encode.ts';
import { policyFields } from '../../shared/model/routing/call-policy.ts';

function encodeChange(change: ProjectedChange): string {
  const instance =
    change.kind === 'put'
      ? encodeInstance(change.record.encoded)
      : encodeIdentity(change.namespace, change.serviceName, change.instanceId);
  const { kind, reason, actor } = change;
  return `{"kind":"${kind}","instance":${instance},"reason":${jsonText(reason)},"actor":${jsonText(actor)}}`;
}

function encodeMessage(message: WatchMessage<string>): Buffer {
  const { revision, resumeToken, reset, more, changes, ageMs, membershipIndex } = message;
  const event = reset ? 'reset' : changes.length > 0 ? 'change' : 'progress';
  const policies = (message.callPolicies ?? []).map(({ serviceName, policy }) => ({
    service_name: serviceName,
    policy: policyFields(policy),
  }));
  const data = `{"revision":"${revision}","resume_token":"${resumeToken}","reset":${reset},"more":${more},"changes":[${changes.join(',')}],"age_ms":${ageMs},"membership_index":"${membershipIndex}","call_policies":${JSON.stringify(policies)},"unreadable_services":[],"exempt_services":${JSON.stringify(message.exemptServices ?? [])}}`;
  return Buffer.from(`event: ${event}\nid: ${resumeToken}\ndata: ${data}\n\n`);
}

/** A singleton, because the hub uses it as a cache key. */
export const eventWatchFormat: WatchFormat<string> = { encodeChange, encodeMessage };
