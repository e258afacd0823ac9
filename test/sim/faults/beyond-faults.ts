/**
 * Faults that no cluster is guaranteed to survive: disks that lie about syncs, a majority with
 * empty disks, and damage to every copy of the data. Members may then stop and lose data;
 * test/checkers/safe-halt.ts checks the rules that still apply.
 */

import type { BeyondPromise, FaultSettings } from '../plans/fault-kinds.js'
import type { Fleet } from '../runs/fleet.js'
import type { ManagedMachine } from '../runs/managed-machine.js'
import { type Episode, type EpisodeContext, shuffle } from './episodes.js'
import { flipStoredBit } from './flip-stored-bit.js'

/** Settings for these faults. */
export const BEYOND_SETTINGS: FaultSettings = { everyMs: 8_000, forMs: 3_000, rate: 0.7 }

/** The episode that injects each kind of fault. */
export const BEYOND_PROMISE_FAULTS: Readonly<Record<BeyondPromise, (fleet: Fleet) => Episode>> = {
  lyingDisks: (fleet) => (context) => lieAboutSyncs(fleet, context),
  majorityWiped: (fleet) => (context) => wipeMajority(fleet, context),
  rotEverywhere: (fleet) => (context) => corruptAllCopies(fleet, context),
}

/** All disks ignore syncs for a while, then all machines lose power. */
async function lieAboutSyncs(fleet: Fleet, context: EpisodeContext): Promise<void> {
  const { kind, random, settings } = context
  const isSync = (operation: string) => operation === 'sync' || operation === 'syncDirectory'
  const liars = fleet.faultTargets.filter((managed) =>
    managed.beginFault(kind, ({ operation }) =>
      isSync(operation) && random.chance(settings.rate) ? 'lie' : undefined,
    ),
  )
  await context.waitDuration()
  for (const managed of liars) {
    context.recordFault(managed.name, 'power loss after ignored syncs')
    managed.isSuspect = true
    await managed.machine.powerLoss()
    managed.endFault(kind)
  }
}

/** At least a majority of the members lose their disks and start as a new cluster. */
async function wipeMajority(fleet: Fleet, context: EpisodeContext): Promise<void> {
  await damageMajority(fleet, context, async (managed) => {
    managed.machine.wipe()
    managed.bootOptions = { initialClusterState: 'new' }
    return 'empty disk'
  })
}

/** Flips bits on at least a majority of the machines, possibly in the last append. */
async function corruptAllCopies(fleet: Fleet, context: EpisodeContext): Promise<void> {
  await damageMajority(fleet, context, async (managed) => {
    const places: (string | undefined)[] = []
    for (let bits = context.random.between(1, 5); bits > 0; bits--)
      places.push(await flipStoredBit(managed, context.random, { spareLast: false }))
    return places.join(', ')
  })
}

/** Damages at least a majority of the members while they are down. */
async function damageMajority(
  fleet: Fleet,
  context: EpisodeContext,
  damage: (managed: ManagedMachine) => Promise<string>,
): Promise<void> {
  const managedMachines = shuffle(context.random, fleet.faultTargets)
  const majority = Math.floor(managedMachines.length / 2) + 1
  for (const managed of managedMachines.slice(
    0,
    context.random.between(majority, managedMachines.length),
  )) {
    const hold = managed.isUp ? managed.reserve(context.kind, 'pause') : undefined
    if (hold === undefined) continue
    await managed.machine.powerLoss()
    context.recordFault(managed.name, await damage(managed))
    managed.isSuspect = true
    hold.release()
  }
}
