/**
 * Bans real time, randomness and timers during a simulation.
 *
 * The global functions are replaced by functions that throw an error with the location of the
 * caller. The first error is kept for {@link takeFirstBannedCall}, in case the caller catches it.
 * Node's own code can still use the real functions. So can the simulator, which keeps references to
 * them, as in virtual-clock.ts.
 */

import { createRequire, syncBuiltinESMExports } from 'node:module'

/** Thrown by a banned function. The message contains its name, and the caller's file and line. */
export class BannedError extends Error {
  override readonly name = 'BannedError'
  /** Stable error code. */
  readonly code = 'BANNED'
}

/** Callers that are allowed: text in their line of the stack trace, and the reason. */
const ALLOWED_CALLERS: readonly (readonly [string, string])[] = [
  ['node:internal', 'Node uses its own clock internally'],
]

/** The first banned call since {@link takeFirstBannedCall} was last called. */
let firstBannedCall: BannedError | undefined

/** Returns and clears the first banned call in this process, even if its error was caught. */
export function takeFirstBannedCall(): BannedError | undefined {
  const taken = firstBannedCall
  firstBannedCall = undefined
  return taken
}

type Functions = Record<string, unknown>

const require = createRequire(import.meta.url)

/** Returns the functions to ban, with the object that has them and the name of that object. */
function bannedFunctions(): readonly (readonly [string, Functions, readonly string[]])[] {
  const timers = ['setTimeout', 'setInterval', 'setImmediate']
  const table: [string, unknown, string[]][] = [
    ['', globalThis, timers],
    ['Math', Math, ['random']],
    ['performance', Object.getPrototypeOf(performance), ['now']],
    ['process', process, ['hrtime', 'uptime', 'cpuUsage']],
    ['crypto', Object.getPrototypeOf(globalThis.crypto), ['getRandomValues', 'randomUUID']],
    ['AbortSignal', AbortSignal, ['timeout']],
    ['node:timers', require('node:timers'), timers],
    ['node:timers/promises', require('node:timers/promises'), timers],
    [
      'node:crypto',
      require('node:crypto'),
      ['randomBytes', 'randomFill', 'randomFillSync', 'randomInt', 'randomUUID'],
    ],
  ]
  return table.map(([name, owner, names]) => [name, owner as Functions, names])
}

/**
 * Bans the functions. @returns a function that restores them. Code that needs the real functions
 * while they are banned must keep its own references.
 */
export function banGlobals(): () => void {
  const undo: (() => void)[] = []
  for (const [owner, object, names] of bannedFunctions())
    for (const name of names)
      undo.push(replace(object, name, owner === '' ? name : `${owner}.${name}`))
  undo.push(banDate())
  syncBuiltinESMExports()
  return () => {
    for (const one of undo.reverse()) one()
    syncBuiltinESMExports()
  }
}

function replace(object: Functions, name: string, fullName: string): () => void {
  const before = Object.getOwnPropertyDescriptor(object, name)
  const real = object[name]
  if (typeof real !== 'function') return () => {}
  const banned = function (this: unknown, ...args: unknown[]): unknown {
    throwIfBanned(fullName, banned)
    return real.apply(this, args)
  }
  Object.assign(banned, bannedParts(real, fullName))
  Object.defineProperty(object, name, { configurable: true, ...before, value: banned })
  return () => {
    if (before === undefined) delete object[name]
    else Object.defineProperty(object, name, before)
  }
}

/** Bans functions that are properties of a function, such as `process.hrtime.bigint`. */
function bannedParts(real: object, fullName: string): Functions {
  const parts = Object.entries(real).filter(([, part]) => typeof part === 'function')
  return Object.fromEntries(
    parts.map(([name]) => {
      const banned = (): void => throwIfBanned(`${fullName}.${name}`, banned, true)
      return [name, banned]
    }),
  )
}

/** Bans getting the current time from `Date`. Creating a date for a given time is allowed. */
function banDate(): () => void {
  const RealDate = Date
  const construct = (target: DateConstructor, args: unknown[], newTarget: () => void): object => {
    if (args.length === 0) throwIfBanned('new Date()', construct)
    return Reflect.construct(target, args, newTarget)
  }
  const apply = (): string => {
    throwIfBanned('Date()', apply)
    return RealDate()
  }
  const banned = new Proxy(RealDate, { construct: construct as never, apply })
  const now = RealDate.now
  RealDate.now = () => {
    throwIfBanned('Date.now', RealDate.now)
    return now()
  }
  globalThis.Date = banned
  return () => {
    RealDate.now = now
    globalThis.Date = RealDate
  }
}

/** @throws {BannedError} if the caller of `from` is not allowed. */
function throwIfBanned(name: string, from: (...args: never[]) => unknown, always = false): void {
  const error = new BannedError(name)
  Error.captureStackTrace(error, from)
  const caller = (error.stack ?? '').split('\n')[1]?.trim() ?? 'unknown location'
  if (!always && ALLOWED_CALLERS.some(([part]) => caller.includes(part))) return
  error.message = `${name} is banned in the simulation: called ${caller}`
  firstBannedCall ??= error
  throw error
}
