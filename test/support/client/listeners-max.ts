/** Reads how many listeners a signal may have before Node warns about a leak. */

/**
 * Returns the maximum number of listeners; 0 means no limit. `events.getMaxListeners` does not
 * accept signals from another realm, such as those in Jest.
 */
export function listenersMax(signal: AbortSignal): unknown {
  const key = Object.getOwnPropertySymbols(signal).find(
    ({ description }) => description === 'events.maxEventTargetListeners',
  )
  return key && (signal as unknown as Record<symbol, unknown>)[key]
}
