/** Interface for resolving host names. */

/** Resolves host names. */
export interface HostNames {
  /**
   * Returns the first address of a host, the one that new connections use. IPv6 addresses are
   * returned without brackets.
   *
   * @throws {Error} if the name is unknown or the resolver does not respond.
   */
  addressOf(hostname: string): Promise<string>
}
