// How long the SDK keeps an idle connection to an instance.

/**
 * Servers close idle connections without notice (gunicorn after only 2 s). A request that is sent
 * at that moment fails, and a POST cannot be retried, so the client closes the connection first.
 */
export const IDLE_TIMEOUT_MS = 1000;
