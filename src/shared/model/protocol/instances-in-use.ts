// Constants for `PartialAcknowledgement.in_use`, in which a watcher lists the instances that it
// still uses. Shared by nodes and the client.

/** The maximum number of instance ids in one acknowledgement. */
export const MAX_IN_USE = 256;

/** Stands for every instance that the watch selects, when there are too many to list. */
export const ALL_IN_USE = '*';
