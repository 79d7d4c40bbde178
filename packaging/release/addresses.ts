// Reads release.yaml, the only place that has the project's addresses.
import { parseFile } from '../../src/shared/config/config-file.ts';
import { readTextFile } from '../../src/shared/input/text-file.ts';
import { messageOf } from '../../src/shared/lib/errors.ts';

const WEB = /^https?:\/\/[\w.:[\]-]+(?:\/[\w.~%/+-]*)?$/;
/** Without a host, Docker would push to Docker Hub. */
const REGISTRY = String.raw`(?:localhost|[\w-]+(?:\.[\w-]+)+|[\w-]+(?=:))(?::\d+)?`;
const COMPONENT = String.raw`(?:/[a-z\d][a-z\d._-]*)`;
const MAVEN_CENTRAL =
  /^https?:\/\/(?:[\w-]+\.)*(?:central\.sonatype\.com|oss\.sonatype\.org|maven\.org|maven\.apache\.org)(?:[:/]|$)/i;

/**
 * The manual uses the examples, and a release replaces them. No form admits a character that is
 * special in a shell command or in XML.
 */
export const FIELDS = {
  repository: { form: WEB, example: 'https://git.example.com/platform/rollcall' },
  files: { form: WEB, example: 'https://files.example.com/rollcall' },
  npm: { form: WEB, example: 'https://npm.example.com' },
  npm_scope: { form: /^[a-z\d][a-z\d._-]*$/, example: 'example-scope' },
  image: {
    form: new RegExp(`^${REGISTRY}${COMPONENT}+$`),
    example: 'registry.example.com/rollcall',
  },
  charts: {
    form: new RegExp(`^oci://${REGISTRY}${COMPONENT}*$`),
    example: 'oci://registry.example.com/charts',
  },
  pypi: { form: WEB, example: 'https://pypi.example.com/legacy/' },
  pypi_index: { form: WEB, example: 'https://pypi.example.com/simple' },
  maven: { form: WEB, example: 'https://maven.example.com/releases' },
  maven_group: { form: /^[\w-]+(?:\.[\w-]+)*$/, example: 'com.example.rollcall' },
  signing_key: { form: /^[\dA-F]{16,64}$/i, example: '0123456789ABCDEF' },
} as const;

export type Field = keyof typeof FIELDS;
/** A field that is empty or `none` is absent. */
export type Addresses = Readonly<Partial<Record<Field, string>>>;

export interface AddressFile {
  readonly addresses: Addresses;
  readonly unfilled: readonly Field[];
}

export const FIELD_NAMES = Object.keys(FIELDS) as readonly Field[];
/** The value of `files` that attaches the files to the tag's release in `repository`. */
export const GITHUB = 'github';
/** A file of an earlier release lacks these. */
const OPTIONAL: readonly Field[] = ['npm_scope'];
const LOWER_CASE: readonly Field[] = ['npm_scope', 'image', 'charts'];
const NEEDS: Readonly<Partial<Record<Field, Field>>> = {
  npm_scope: 'npm',
  charts: 'image',
  pypi: 'pypi_index',
  pypi_index: 'pypi',
};

function checked(field: Field, text: string): string {
  const { form, example } = FIELDS[field];
  if (field === 'files' && text.toLowerCase() === GITHUB) return GITHUB;
  if (field === 'npm_scope' && /^@[^@]/.test(text)) return checked(field, text.slice(1));
  // GnuPG prints a fingerprint in groups.
  const joined = field === 'signing_key' ? text.replaceAll(' ', '') : text;
  // An upload URL is used as it is, and PyPI requires the final slash.
  const value = field === 'pypi' ? joined : joined.replace(/(?:\.git)?\/*$/, '');
  if (form.test(value) && value !== example) return value;
  const letters = LOWER_CASE.includes(field) ? 'in lower case and ' : '';
  // The value is not repeated, because it may have a password.
  throw new Error(
    `${field} must be ${field === 'files' ? `${GITHUB}, or ` : ''}your own value in the form ${example}, ${letters}without credentials`,
  );
}

/** Gives one spelling to the names of a repository in an image registry. */
const canonical = (name: string): string =>
  name
    .toLowerCase()
    .replace(/^(?:registry-1|index)\.(?=docker\.io\/)/, '')
    .replace(/^localhost(?=[:/])/, '127.0.0.1')
    .replace(':443/', '/');

function checkCombination({ files, repository, image, charts }: Addresses): void {
  if (files === GITHUB && !/^https?:\/\/[^/]+(?:\/[^/]+){2}$/.test(repository ?? ''))
    throw new Error(`files: ${GITHUB} needs a repository such as https://github.com/OWNER/NAME`);
  const chart = `${charts?.replace('oci://', '')}/rollcall`;
  if (image && canonical(image) === canonical(chart))
    throw new Error(
      `the chart would replace the image, because Helm pushes it as ${chart}: add /charts to charts, or give image another name, such as ${image}-server`,
    );
}

/** Throws an error that names the file, and the field for any invalid content. */
export function readAddresses(path: string): AddressFile {
  const given = parseFile(path, readTextFile, 'release.yaml');
  try {
    return addressesOf(given);
  } catch (cause) {
    throw new Error(`release.yaml: ${messageOf(cause)}`, { cause });
  }
}

function addressesOf(given: Readonly<Record<string, unknown>>): AddressFile {
  const values = new Map<string, string>();
  for (const [name, written] of Object.entries(given)) {
    const value = written ?? '';
    if (!Object.hasOwn(FIELDS, name))
      throw new Error(`unknown field ${name}: the fields are ${FIELD_NAMES.join(', ')}`);
    if (typeof value !== 'string') throw new Error(`${name} must be a single value`);
    values.set(name, value.trim().replace(/^none$/i, 'none'));
  }
  const addresses: Partial<Record<Field, string>> = {};
  for (const field of FIELD_NAMES) {
    const [value, needed] = [values.get(field), NEEDS[field]];
    if (!value || value === 'none') continue;
    addresses[field] = checked(field, value);
    if (needed && values.get(needed) === 'none')
      throw new Error(`${field} needs ${needed}: set both, or make both none`);
  }
  checkCombination(addresses);
  const unfilled = FIELD_NAMES.filter((field) => !values.get(field) && !OPTIONAL.includes(field));
  return { addresses, unfilled };
}

/** The URL below which users download the files of a version. */
export function downloadUrl({ files, repository }: Addresses, version: string): string | undefined {
  if (files === GITHUB) return `${repository}/releases/download/v${version}`;
  return files && `${files}/${version}`;
}

/** Describes valid addresses that probably do not have the intended effect. */
export function warningsOf({ files, repository, maven }: Addresses): readonly string[] {
  const warnings: string[] = [];
  if (!files && repository?.startsWith('https://github.com/'))
    warnings.push(
      `files is none, so the Linux archive, the Compose files and the Go module are not published: set it to ${GITHUB}`,
    );
  // Central's repository for snapshots is an ordinary one.
  if (maven && MAVEN_CENTRAL.test(maven) && !maven.includes('snapshots'))
    warnings.push(
      'maven is Maven Central, which publishes nothing without a further step that this release does not take: use another repository, or none',
    );
  return warnings;
}

/** Docker uses plain HTTP for such a registry. Helm and `docker manifest` need a flag for it. */
export const isLoopback = (registry: string): boolean =>
  /^(?:oci:\/\/)?(?:localhost|127(?:\.\d+){3})(?:[:/]|$)/.test(registry);
