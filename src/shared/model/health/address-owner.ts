// The mark of an instance whose address a container engine has assigned (docs/design/health.md).

/** A metadata key, so that copies and clients have it. */
export const ADDRESS_OWNER_KEY = 'rollcall-address-owner';

/** The short id of the container that has the address. Any client can write other values. */
export const parseAddressOwner = (value = ''): string | undefined =>
  /^[0-9a-f]{12}$/.test(value) ? value : undefined;
