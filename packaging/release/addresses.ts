// Reads release.yaml, the only place that has the project's addresses.
import { parseFile } from '../../src/shared/config/config-file.ts';
import { readTextFile } from '../../src/shared/input/text-file.ts';
import { messageOf } from '../../src/shared/lib/errors.ts';

const WEB = /^https?:\/\/[\w.:[\]-]+(?:\/[\w.~%/+-]*)?$/;
/** Without a host, Docker would push to Docker Hub. */
const REGISTRY = String.raw`(?:localhost|[\w-]+(?:\.[\w-]+)+|[\w-]+(?=:))(?::\d+)?`;
const COMPONENT = String.raw`(?:/[a-z\d][a-z\d._-]*)`;

/**
 * The manual uses the examples, and a release replaces them. No form admits a character that is
 * special in a shell command or in XML.
 */
export const FIELDS = {
  repository: { form: WEB, example: 'https://git.example.com/platform/rollcall' },
  files: { form: WEB, example: 'https://files.example.com/rollcall' },
  npm: { form: WEB, example: 'https://npm.example.com' },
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
const NEEDS: Readonly<Partial<Record<Field, Field>>> = {
  charts: 'image',
  pypi: 'pypi_index',
  pypi_index: 'pypi',
};

function checked(field: Field, text: string): string {
  const { form, example } = FIELDS[field];
  // GnuPG prints a fingerprint in groups.
  const joined = field === 'signing_key' ? text.replaceAll(' ', '') : text;
  // An upload URL is used as it is, and PyPI requires the final slash.
  const value = field === 'pypi' ? joined : joined.replace(/(?:\.git)?\/*$/, '');
  if (form.test(value) && value !== example) return value;
  // The value is not repeated, because it may have a password.
  throw new Error(`${field} must be your own value in the form ${example}, without credentials`);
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
  return { addresses, unfilled: FIELD_NAMES.filter((field) => !values.get(field)) };
}

/** Docker uses plain HTTP for such a registry. Helm and `docker manifest` need a flag for it. */
export const isLoopback = (registry: string): boolean =>
  /^(?:oci:\/\/)?(?:localhost|127(?:\.\d+){3})(?:[:/]|$)/.test(registry);
