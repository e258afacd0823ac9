/**
 * Tells IANA names of time zones from abbreviations.
 *
 * `Intl` accepts some abbreviations, and takes several of them for an unexpected place: `BST` is
 * Bangladesh, and `AST` is Alaska.
 */

import { describeValue, invalidArgument } from '../../../client/internal.js'
import { findTimeZone } from './time-zone.js'

/** IANA names of the places that use an abbreviation. */
const PLACES: Readonly<Record<string, string>> = {
  'ACDT ACST ACT': 'Australia/Adelaide Australia/Darwin',
  'ADT AST': 'America/Halifax America/Puerto_Rico Asia/Riyadh',
  'AEDT AEST': 'Australia/Sydney Australia/Brisbane',
  'AGT ART': 'America/Argentina/Buenos_Aires',
  'AKDT AKST': 'America/Anchorage',
  AWST: 'Australia/Perth',
  'BET BRT': 'America/Sao_Paulo',
  BST: 'Europe/London Asia/Dhaka',
  'CDT CST CT': 'America/Chicago Asia/Shanghai',
  'CEST MESZ MEZ': 'Europe/Berlin Europe/Paris',
  'CNT NDT NST': 'America/St_Johns',
  CTT: 'Asia/Shanghai',
  ECT: 'America/Guayaquil Europe/Paris',
  'EDT EST ET': 'America/New_York',
  EEST: 'Europe/Athens',
  HKT: 'Asia/Hong_Kong',
  IET: 'America/Indiana/Indianapolis',
  IST: 'Asia/Kolkata Europe/Dublin Asia/Jerusalem',
  KST: 'Asia/Seoul',
  'MDT MST MT': 'America/Denver America/Phoenix',
  MIT: 'Pacific/Apia',
  MSK: 'Europe/Moscow',
  NET: 'Asia/Yerevan',
  'NZDT NZST': 'Pacific/Auckland',
  'PDT PT': 'America/Los_Angeles',
  'PKT PLT': 'Asia/Karachi',
  PNT: 'America/Phoenix',
  PRT: 'America/Puerto_Rico',
  SAST: 'Africa/Johannesburg',
  'SGT SST': 'Asia/Singapore Pacific/Pago_Pago',
  VST: 'Asia/Ho_Chi_Minh',
  WAT: 'Africa/Lagos',
  WEST: 'Europe/Lisbon',
  WIB: 'Asia/Jakarta',
}

/** The IANA names to suggest, by abbreviation. */
const SUGGESTIONS = new Map(
  Object.entries(PLACES).flatMap(([names, places]) =>
    names.split(' ').map((name) => [name, `'${places.replaceAll(' ', "' or '")}'`] as const),
  ),
)

/** Abbreviations that are also IANA names, of zones without daylight saving time. */
const FIXED_OFFSETS = new Set(['EST', 'MST'])

/**
 * Rejects a time zone that does not exist, and an abbreviation that may stand for another place.
 *
 * @throws {ConclaveError} `invalid-argument`, with the IANA name to use.
 */
export function checkZoneName(name: string): void {
  const upper = typeof name === 'string' ? name.toUpperCase() : ''
  const isAbbreviation = SUGGESTIONS.has(upper) && !FIXED_OFFSETS.has(upper)
  if (!isAbbreviation && findTimeZone(name) !== undefined) return
  const suggestion = SUGGESTIONS.get(upper) ?? suggestForOffset(upper) ?? "'Europe/Berlin' or 'UTC'"
  throw invalidArgument(
    `timeZone must be an IANA name, such as ${suggestion}, not ${describeValue(name)}.`,
  )
}

/** Returns a warning if the zone is an abbreviation that `Intl` may take for another place. */
export function describeZoneRisk(name: string): string | undefined {
  const upper = String(name).toUpperCase()
  const suggestion = SUGGESTIONS.get(upper)
  if (suggestion === undefined) return undefined
  const meaning = FIXED_OFFSETS.has(upper)
    ? 'has no daylight saving time'
    : `is an abbreviation, and stands for ${findTimeZone(name)?.resolvedName}`
  return `The time zone '${name}' ${meaning}. Use an IANA name such as ${suggestion}.`
}

/** Suggests a zone for `UTC+8`. In the names `Etc/GMT…`, the sign is reversed. */
function suggestForOffset(name: string): string | undefined {
  const [, sign, hours] = /^(?:UTC|GMT)? ?([+-])0?([1-9]|1[0-2])(?::?00)?$/.exec(name) ?? []
  if (sign === undefined) return undefined
  return `'Europe/Berlin', or 'Etc/GMT${sign === '+' ? '-' : '+'}${hours}' for this fixed offset`
}
