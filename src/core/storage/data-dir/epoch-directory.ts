// The subdirectory of the data directory in which a new cluster epoch is built. If it exists and
// the data directory has no identity file, installation was interrupted.

export const NEW_EPOCH_DIR = 'epoch.new';
