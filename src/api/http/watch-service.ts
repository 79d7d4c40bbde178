// The watch route, which streams changes as server-sent events.
import { problemOf } from '../../shared/model/protocol/error-catalogue.ts';
import { invalidArgument, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { readMilliseconds } from '../../shared/model/values/duration.ts';
import { readText } from '../../shared/model/values/fields.ts';
import type { OpenStreams } from '../handlers/open-streams.ts';
import { openWatch } from '../handlers/watches.ts';
import { type HandlerContext, headerOf, type Route, route } from './call.ts';
import { parseRevision } from './decode.ts';
import { EventStream } from './event-stream.ts';
import { readFlag, readInput } from './parameters.ts';
import { selectorInput, selectorQuery } from './selector-query.ts';
import { eventWatchFormat } from './watch-format.ts';

export const watchRoutes = (context: HandlerContext, streams: OpenStreams): readonly Route[] => [
  route({
    method: 'GET',
    path: '/services/:service_name/watch',
    operationId: 'watch',
    summary:
      'Streams the changes of a service as server-sent events (reset, change, progress); the name * selects all services. Send Last-Event-ID to resume.',
    query: selectorQuery({
      resume_token: [readText, 'Alternative to the Last-Event-ID header.'],
      require_current: [readFlag, 'End the stream, or reject it, while the node is not current.'],
      progress_interval_ms: [readMilliseconds, 'The idle time before a progress event.'],
    }),
    responseType: 'WatchResponse',
    streams: true,
    async handle({ path, query, caller, request, response }) {
      const lastEventId = headerOf(request, 'last-event-id');
      const input = {
        selector: selectorInput(path['service_name'] ?? '', query),
        resumeToken: lastEventId || (query.resume_token ?? ''),
        acknowledge: parseRevision(undefined),
        read: readInput(query),
        acknowledges: false,
        requireCurrent: query.require_current ?? false,
        progressIntervalMs: query.progress_interval_ms ?? 0,
      };
      const stream = new EventStream(response);
      const watcher = { format: eventWatchFormat, sink: stream };
      const opened = openWatch(context, input, caller, watcher);
      const cursor = await opened.catch((error: unknown) => {
        throw lastEventId === '' ? error : asHeaderError(error);
      });
      if (cursor === undefined) return undefined;
      stream.open(cursor);
      streams.add(stream.end);
      response.on('close', () => streams.remove(stream.end));
      return undefined;
    },
  }),
];

/** Reports an invalid resume token under the name of the header that carried it. */
function asHeaderError(error: unknown): unknown {
  if (!(error instanceof RegistryError) || error.field !== 'resume_token') return error;
  return invalidArgument('last-event-id', problemOf(error));
}
