/** The flags of `conclave server` that have an effect, and their names. */

import type { FlagKind, Option } from '../../../server/config/option-kinds.js'
import { OPTION_LIST } from '../../../server/config/options.js'

/** The options that have a flag, by the name of the flag, in the order of the help text. */
export const SERVER_FLAGS = Object.fromEntries(
  OPTION_LIST.filter(([, { kind }]) => kind).map(([name, option]) => [toFlagName(name), option]),
) as Readonly<Record<string, Option & { readonly kind: FlagKind }>>

/** Returns the flag for an option, without dashes in front. Flags have no unit in their name. */
export function toFlagName(option: string): string {
  return option.replace(/(Ms|Years)$/, '').replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}

/**
 * Replaces option names in backticks with flags: `electionTimeoutMs` becomes --election-timeout.
 */
export function toFlagNames(message: string): string {
  return message.replace(/`([A-Za-z]+)`/g, (quoted, option: string) => {
    const flag = toFlagName(option)
    return Object.hasOwn(SERVER_FLAGS, flag) ? `--${flag}` : quoted
  })
}
