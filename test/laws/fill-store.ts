/** Fills the store of a bed. */

import type { Bed } from './bed.js'

/** A quota that has room for the set-up of several rows, and is quickly filled. */
export const QUOTA_BYTES = 400_000

/** Small enough for a member to estimate its size without whole pages. */
const VALUE = 'x'.repeat(1_800)

/** Puts new keys under `filler/`, until the live data takes this share of {@link QUOTA_BYTES}. */
export async function fillStore({ other, sim }: Bed, share: number): Promise<void> {
  const { store } = sim.members.machines.find(({ member }) => member?.isLeader)!.member!.machine
  const count = Math.floor((share * QUOTA_BYTES - store.liveBytes) / (VALUE.length + 60))
  const put = (_: unknown, i: number) => other.client.kv.put(`filler/${i}`, VALUE)
  await Promise.all(Array.from({ length: count }, put))
}
