// The interface of one kind of artifact, and the record of a built release.
import type { Addresses, Field } from './addresses.ts';

/** The content of release.json. */
export interface ReleaseRecord {
  readonly version: string;
  readonly commit: string;
  /** The commit's time, in the format of RFC 3339. */
  readonly time: string;
  /** The artifacts contain these, so they can be published nowhere else. */
  readonly addresses: Addresses;
  readonly parts: readonly string[];
}

export interface Release extends ReleaseRecord {
  /** The directory of the artifacts. */
  readonly output: string;
  /** A temporary directory. */
  readonly scratch: string;
}

export interface Build extends Release {
  /** A fresh clone, which a part may modify. */
  readonly source: string;
}

export interface Part {
  /** The field of release.yaml that says where the part goes. */
  readonly field: Field;
  whySkipped?(): string | undefined;
  build(build: Build): void;
  publish?(release: Release, address: string): void;
}
