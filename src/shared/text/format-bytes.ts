// Formats a size for people, such as `1.5 KiB`.
import prettyBytes from 'pretty-bytes';

export const formatBytes = (bytes: number): string => prettyBytes(bytes, { binary: true });
