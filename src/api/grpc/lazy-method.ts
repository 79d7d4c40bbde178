// A client-streaming method whose code is loaded on its first call.
import { messageOf } from '../../shared/lib/errors.ts';
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { status } from '../../shared/net/grpc/status.ts';

type Handler = (call: Call) => void | Promise<void>;

/** Calls are paused until `load` has resolved. If it fails, the next call retries it. */
export function lazyMethod(feature: string, load: () => Promise<Handler>): Method {
  let loading: Promise<Handler> | undefined;
  const begin = async (call: Call): Promise<void> => {
    call.pause();
    try {
      const handle = await (loading ??= load());
      if (call.hasEnded) return;
      await handle(call);
      call.resume();
    } catch (error) {
      loading = undefined;
      const details = `${feature} cannot be loaded: ${messageOf(error)}`;
      call.fail({ code: status.UNAVAILABLE, details });
    }
  };
  return { requests: 'many', begin: (call) => void begin(call) };
}
