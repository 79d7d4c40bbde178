// The HTTP headers with which the Consul mirror and the Consul-compatible API recognize each other.
// A mirror that took that API for Consul would copy its own copies and export its own exports.

/** Marks the API's rejection of a mirror, which the mirror does not retry. */
export const LISTENER_HEADER = 'x-rollcall-listener';
/** On every request of the mirror. The API rejects such a request, so that no export is applied. */
export const MIRROR_HEADER = 'x-rollcall-mirror';
/** Consul's mark on a list from which permissions have removed items. */
export const FILTERED_HEADER = 'x-consul-results-filtered-by-acls';
