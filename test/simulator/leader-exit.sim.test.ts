/** Elections after the process of a leader has ended, or only seems to have. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { type Machine, Simulation } from './simulation.js'

const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8]
/** Less than the shortest election timeout. */
const WITHOUT_ELECTION_TIMEOUT_MS = 900

let simulation: Simulation

afterEach(() => simulation.stop())

async function start(seed: number, members = 3): Promise<Machine> {
  simulation = await Simulation.start({ seed, members })
  await simulation.run(2_000)
  return simulation.leader!
}

/** Resets all connections between the leader and these members, and refuses new ones. */
function pretendExit(leader: Machine, others: readonly Machine[]): void {
  const { network } = simulation
  for (const { name } of others)
    for (const [from, to] of [
      [name, leader.name],
      [leader.name, name],
    ] as const) {
      network.link(from, to).refuse = true
      network.breakConnections(from, to)
    }
}

const termOf = ({ member }: Machine) => member!.raft.term

describe.each(SEEDS)('with seed %i', (seed) => {
  test.each([3, 5, 7])(
    '%i members replace a killed leader before an election timeout',
    async (members) => {
      const old = await start(seed, members)
      const term = termOf(old)
      await old.kill()
      await simulation.until(
        'the next leader',
        () => simulation.leader !== undefined,
        WITHOUT_ELECTION_TIMEOUT_MS,
      )
      expect(termOf(simulation.leader!)).toBeGreaterThan(term)
    },
  )

  test.each([3, 5, 7])(
    'a leader of %i members stays if only a minority sees refusals',
    async (members) => {
      const leader = await start(seed, members)
      const term = termOf(leader)
      const others = simulation.machines.filter((machine) => machine !== leader)
      // With the leader, the remaining members are exactly a majority.
      const misled = others.slice(0, (members - 1) / 2)
      for (let i = 0; i < 5; i++) {
        pretendExit(leader, misled)
        await simulation.run(300)
        simulation.network.healAll()
        await simulation.run(1_000)
      }
      expect([simulation.leader, termOf(leader)]).toEqual([leader, term])
    },
  )

  test('a running leader that a majority sees refusing is replaced, and no write is lost', async () => {
    const old = await start(seed)
    const others = simulation.machines.filter((machine) => machine !== old)
    const client = simulation.process('c').connect(others.map(({ clientUrl }) => clientUrl))
    await simulation.runUntilSettled(client.kv.put('before', '1'))
    pretendExit(old, others)
    await simulation.until(
      'the next leader',
      () => others.some(({ member }) => member?.isLeader),
      900,
    )
    await simulation.runUntilSettled(client.kv.put('after', '2'))
    await simulation.until('the old one to step down', () => old.member?.isLeader === false)
    simulation.network.healAll()
    const reader = simulation.process('reader').connect([old.clientUrl])
    for (const [key, value] of [
      ['before', '1'],
      ['after', '2'],
    ] as const)
      expect((await simulation.runUntilSettled(reader.kv.get(key)))?.text()).toBe(value)
  })

  test('writes through a follower are applied once, also if the old leader returns', async () => {
    const leader = await start(seed)
    const follower = simulation.machines.find((machine) => machine !== leader)!
    const client = simulation.process('c').connect([follower.clientUrl])
    await simulation.runUntilSettled(client.kv.put('connected', '1'))
    const puts = Promise.all(
      Array.from({ length: 50 }, (_, i) => client.kv.put(`key/${i}`, 'value')),
    )
    // Depending on the seed, the leader has not received, received or replicated the writes.
    await simulation.run(seed / 3)
    await leader.kill()
    await simulation.runUntilSettled(puts, WITHOUT_ELECTION_TIMEOUT_MS)
    await simulation.runUntilSettled(leader.boot())
    await simulation.run(3_000)
    const { kvs } = await simulation.runUntilSettled(client.kv.getAll({ prefix: 'key/' }))
    expect(kvs.map(({ version }) => version)).toEqual(Array(50).fill(1))
  })
})
