/** The flags of `conclave credentials` that set the limits of a user. */

import { Option } from 'commander'
import { omitUndefined } from '../../../client/options/optional.js'
import type { UserLimits } from '../../../client/wire/user-limits.js'
import { GoSyntaxError, parseCount } from '../../../server/config/go-values.js'
import { createFlagParser } from '../../core/flags/flag-values.js'

/** The values of the flags. 0 stands for the word `default`. */
export interface LimitFlags {
  readonly maxBytes?: number
  readonly maxKeys?: number
  readonly maxLeases?: number
}

/** Creates the flags. Lower limits than their minimums would leave no room to finish work. */
export function createLimitFlags(): Option[] {
  const create = (name: string, text: string, min: number, parse = parseCount) =>
    new Option(`--max-${name} <n>`, text).argParser(
      createFlagParser(`max-${name}`, (value) => {
        if (value === 'default') return 0
        const limit = parse(value)
        if (limit < min) throw new GoSyntaxError(`must be at least ${min}, or the word default`)
        return limit
      }),
    )
  return [
    create(
      'bytes',
      "Limit the user's data, as in 100MiB (default 1/4 of the quota)",
      65_536,
      parseSize,
    ),
    create('keys', "Limit the user's keys (default 2000000)", 100),
    create('leases', "Limit the user's leases (default 100000)", 20),
  ]
}

/** Returns the limits that the flags name. */
export function toLimits({ maxBytes, maxKeys, maxLeases }: LimitFlags): Partial<UserLimits> {
  return omitUndefined({ bytes: maxBytes, keys: maxKeys, leases: maxLeases })
}

function parseSize(text: string): number {
  const [, number, unit = '', binary] = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i)?)?b?$/i.exec(text) ?? []
  if (number === undefined) throw new GoSyntaxError('must be a size such as 500000, 20MB or 1.5GiB')
  const factor = (binary ? 1024 : 1000) ** ['', 'k', 'm', 'g', 't'].indexOf(unit.toLowerCase())
  return Math.min(Math.round(Number(number) * factor), Number.MAX_SAFE_INTEGER)
}
