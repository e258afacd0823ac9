/** Faults that affect processes, power and clocks. */

import type { ClientProcess } from '../../simulator/client-process.js'
import type { PROCESS_FAULTS } from '../plans/fault-kinds.js'
import type { Fleet } from '../runs/fleet.js'
import type { ManagedMachine } from '../runs/managed-machine.js'
import { type Episode, type EpisodeContext, pickSome } from './episodes.js'

/** Maximum step of a wall clock in milliseconds, in either direction. */
const WALL_STEP_MS_MAX = 3_600_000
/** Maximum relative change in a clock's rate. */
export const DRIFT_MAX = 0.05

/** Returns the episode that injects each kind of fault. */
export function processFaults(
  fleet: Fleet,
): Readonly<Record<(typeof PROCESS_FAULTS)[number], Episode>> {
  return {
    kill: (context) =>
      stopMembers(context, pickMachine(fleet, context), (managed) => managed.machine.kill()),
    stop: (context) =>
      stopMembers(context, pickMachine(fleet, context), (managed) => managed.machine.stop()),
    powerLoss: (context) => losePowerOf(context, pickMachine(fleet, context)),
    powerLossSome: (context) => losePowerOf(context, pickSome(context.random, fleet.faultTargets)),
    powerLossAll: (context) => losePowerOf(context, fleet.faultTargets),
    pause: (context) => pause(context, pickMachine(fleet, context)[0]),
    clockFreeze: (context) => freeze(context, pickMachine(fleet, context)[0]),
    clockDrift: (context) => drift(context, pickMachine(fleet, context)[0]),
    wallStep: (context) => stepWall(context, pickMachine(fleet, context)[0]),
    pauseClient: (context) => pauseClient(context, fleet.clients),
  }
}

/**
 * Picks a random machine, with a preference for the leader's. Returns none if there is no target.
 */
export function pickMachine(fleet: Fleet, { random }: EpisodeContext): ManagedMachine[] {
  const { leader, faultTargets } = fleet
  if (leader !== undefined && random.chance(0.3)) return [leader]
  return faultTargets.length === 0 ? [] : [random.pick(faultTargets)]
}

function losePower(managed: ManagedMachine): Promise<void> {
  return managed.machine.powerLoss()
}

/** Stops members and restarts them, together or independently. */
async function stopMembers(
  context: EpisodeContext,
  managedMachines: readonly ManagedMachine[],
  end: (managed: ManagedMachine) => Promise<void>,
): Promise<void> {
  const together = context.random.chance(0.5) ? context.waitDuration() : undefined
  const held = managedMachines.flatMap((managed) => {
    const hold = managed.isUp ? managed.reserve(context.kind, 'pause') : undefined
    return hold === undefined ? [] : [{ managed, hold }]
  })
  await Promise.all(
    held.map(async ({ managed, hold }) => {
      context.recordFault(
        managed.name,
        managed.machine.member?.isLeader ? 'the leader' : 'a member',
      )
      await end(managed)
      await (together ?? context.waitDuration())
      managed.restartAtMs = 0
      hold.release()
    }),
  )
}

/** Same as {@link stopMembers}, but cuts the power, even on machines that are already down. */
async function losePowerOf(
  context: EpisodeContext,
  managedMachines: readonly ManagedMachine[],
): Promise<void> {
  const asleep = managedMachines.filter(
    ({ machine, isBooting }) => machine.member === undefined && !isBooting,
  )
  for (const managed of asleep) {
    context.recordFault(managed.name, 'power loss while it is down')
    await losePower(managed)
  }
  await stopMembers(context, managedMachines, losePower)
}

async function pause(context: EpisodeContext, managed: ManagedMachine | undefined): Promise<void> {
  const hold = managed?.isUp ? managed.reserve(context.kind) : undefined
  if (managed === undefined || hold === undefined) return
  context.recordFault(managed.name, 'paused')
  managed.machine.pause()
  await context.waitDuration()
  if (!hold.isCurrent()) return
  managed.machine.resume()
  hold.release()
}

async function freeze(context: EpisodeContext, managed: ManagedMachine | undefined): Promise<void> {
  if (!managed?.isUp || managed.machine.clock.isFrozen) return
  context.recordFault(managed.name, 'clock frozen')
  managed.machine.clock.freeze()
  await context.waitDuration()
  managed.machine.clock.thaw()
}

async function drift(context: EpisodeContext, managed: ManagedMachine | undefined): Promise<void> {
  if (!managed?.isUp || !managed.beginDrift()) return
  const { rate } = managed.machine.clock
  const wrong = rate * (1 + (2 * context.random.next() - 1) * DRIFT_MAX)
  context.recordFault(managed.name, `clock rate ${wrong.toFixed(4)}`)
  managed.machine.clock.rate = wrong
  await context.waitDuration()
  managed.machine.clock.rate = rate
  managed.endDrift()
}

function stepWall(context: EpisodeContext, managed: ManagedMachine | undefined): void {
  if (!managed?.isUp) return
  const ms = Math.round((2 * context.random.next() - 1) * WALL_STEP_MS_MAX)
  context.recordFault(managed.name, `wall clock stepped by ${ms} ms`)
  managed.machine.clock.stepWall(ms)
}

async function pauseClient(
  context: EpisodeContext,
  clients: readonly ClientProcess[],
): Promise<void> {
  const client = context.random.pick(clients)
  if (client.isPaused) return
  context.recordFault(client.name, 'paused')
  client.pause()
  await context.waitDuration()
  client.resume()
}
