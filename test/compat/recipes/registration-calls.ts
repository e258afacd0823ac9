/** What each call does to a registration in each state. */

/**
 * Where several apply, the last one counts. `lost`: the process does not hold the key, because it
 * has lost its lease, or another process has registered the id. `unhealthy`: `checkOwn` fails.
 */
export type RegistrationState =
  'registered' | 'lost' | 'unhealthy' | 'paused' | 'draining' | 'closed'

/** The methods of a `Registration` that change it or wait for it. */
export type RegistrationCall = 'update' | 'pause' | 'resume' | 'ready' | 'drain' | 'close'

/**
 * - `apply`: the call takes effect. A write waits until the process holds the key.
 * - `down`: the same, but the status stays `down`.
 * - `defer`: the change is written by `resume`.
 * - `none`: an earlier call has done the work, or is doing it.
 * - `refuse`: the call fails, and changes nothing.
 */
export type RegistrationEffect = 'apply' | 'down' | 'defer' | 'none' | 'refuse'

type Row = Readonly<Record<RegistrationCall, RegistrationEffect>>

/** The effect of each call in each state. */
// biome-ignore format: one line for each state
export const REGISTRATION_CALLS: Readonly<Record<RegistrationState, Row>> = {
  registered: { update: 'apply',  pause: 'apply',  resume: 'none',   ready: 'apply',  drain: 'apply', close: 'apply' },
  lost:       { update: 'apply',  pause: 'apply',  resume: 'none',   ready: 'apply',  drain: 'apply', close: 'apply' },
  unhealthy:  { update: 'down',   pause: 'apply',  resume: 'none',   ready: 'apply',  drain: 'down',  close: 'apply' },
  paused:     { update: 'defer',  pause: 'none',   resume: 'apply',  ready: 'refuse', drain: 'apply', close: 'apply' },
  draining:   { update: 'refuse', pause: 'refuse', resume: 'refuse', ready: 'apply',  drain: 'none',  close: 'apply' },
  closed:     { update: 'refuse', pause: 'refuse', resume: 'refuse', ready: 'refuse', drain: 'none',  close: 'none' },
}
