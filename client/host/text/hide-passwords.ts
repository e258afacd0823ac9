/** Keeps passwords that people write into URLs out of messages. */

/**
 * Hides the user, password and query of an address or a list of addresses. A password may contain any
 * character, so all that comes before the last `@` is hidden, except for the first scheme.
 */
export function hidePasswords(addresses: string): string {
  return addresses.replace(/^([^:@]*:\/\/)?.*@/s, '$1…@').replace(/\?.*=.*/s, '?…')
}
