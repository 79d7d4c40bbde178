// Watch formats that redact health check headers. The watch hub caches encodings by format object,
// so watchers share encodings only if they may read the headers of the same services.
import type { WatchFormat } from '../../core/ports/watch-hub.ts';
import { redact, type View } from '../../core/registry/index.ts';

/**
 * Limit on cached formats per base format. An evicted format stays correct; only new watchers stop
 * sharing its encodings.
 */
const MAX_FORMATS = 1024;

const formats = new WeakMap<WatchFormat, Map<string, WatchFormat>>();

/** Wraps `base` to redact the health check credentials of services outside `scope`. */
export function redactingFormat(base: WatchFormat, scope: View | undefined): WatchFormat {
  if (scope === undefined) return base;
  const byScope = formats.get(base) ?? new Map<string, WatchFormat>();
  const known = byScope.get(scope.key);
  if (known !== undefined) return known;
  const format: WatchFormat = {
    encodeChange: (change) =>
      base.encodeChange(
        change.kind === 'put' ? { ...change, record: redact(change.record, scope) } : change,
      ),
    encodeMessage: (message) => base.encodeMessage(message),
  };
  if (byScope.size === MAX_FORMATS) byScope.clear();
  formats.set(base, byScope.set(scope.key, format));
  return format;
}
