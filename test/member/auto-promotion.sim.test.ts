/** `--auto-promote-learners`. */

import { afterEach, expect, test } from '@jest/globals'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'
import { addMember, listVoters, SETTLED_MS } from './change-members.js'

let sim: ClusterSimulation
afterEach(() => sim.stop())

async function start(size: number, autoPromoteLearners = true) {
  sim = await ClusterSimulation.start(size, { autoPromoteLearners })
  await sim.run(SETTLED_MS)
  const leader = await sim.leader()
  for (let i = 0; i < 30; i++) await sim.put(leader, 'k', 'v')
  return { leader, learner: await addMember(sim, leader, { isLearner: true, waitMs: 2_000 }) }
}

test.each([
  [true, ['m1', 'm2']],
  [false, ['m1']],
])('with the flag set to %s, the voters are %j', async (isOn, voters) => {
  const { leader } = await start(1, isOn)
  await sim.run(SETTLED_MS)
  expect(listVoters(leader)).toEqual(voters)
})

test('a learner that has all entries is not promoted while it is down', async () => {
  const { leader, learner } = await start(1)
  await sim.kill(learner)
  await sim.run(SETTLED_MS)
  expect(listVoters(leader)).toEqual(['m1'])
  await sim.boot(learner)
  await sim.until('the promotion', () => listVoters(leader).length === 2)
})

test('a connected learner is not promoted while its disk is stalled', async () => {
  const { leader, learner } = await start(1)
  learner.disk.delay = () => new Promise(() => {})
  await sim.put(leader, 'k', 'v')
  await sim.run(SETTLED_MS)
  expect(listVoters(leader)).toEqual(['m1'])
})

test('the next leader promotes a learner that its predecessor has added', async () => {
  const { leader, learner } = await start(3)
  await sim.kill(leader)
  await sim.until('the promotion', () => listVoters(learner).length === 4)
  await sim.put(learner, 'k', 'new')
  expect(await sim.get(learner, 'k')).toBe('new')
})
