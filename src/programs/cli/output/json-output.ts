// Formats responses in the API's JSON conventions: snake_case, 64-bit integers as strings,
// lower-case enums, no omitted fields. Decoded gRPC messages already follow them, except for enums.
import { jsonText } from '../../../shared/text/json-text.ts';

const ENUM_FIELDS = new Set(['status', 'initial_status', 'lifecycle', 'role', 'kind']);
/** Maps with client-defined keys, which must not be treated as message fields. */
const MAPS = new Set(['metadata', 'ports', 'headers']);

export function toApiJson(message: unknown): unknown {
  if (Array.isArray(message)) return message.map(toApiJson);
  if (typeof message !== 'object' || message === null) return message;
  return Object.fromEntries(
    Object.entries(message).map(([key, value]: [string, unknown]) => {
      if (MAPS.has(key)) return [key, value];
      if (ENUM_FIELDS.has(key) && typeof value === 'string') return [key, value.toLowerCase()];
      if (key === 'failures' && Array.isArray(value)) return [key, value.map(failureJson)];
      return [key, toApiJson(value)];
    }),
  );
}

/** BeatFailure.reason is an enum, whereas the reason of a change is free text. */
function failureJson(failure: unknown): unknown {
  const { reason } = failure as { readonly reason: string };
  return { ...(failure as object), reason: reason.toLowerCase() };
}

/** Formats a message as one line for --json. */
export const jsonLine = (message: unknown): string => jsonText(toApiJson(message));
