/**
 * Replicas in the deterministic simulation, with crashes, power loss, pauses and partitions.
 */

import { afterEach, expect, test } from '@jest/globals'
import type { ConclaveError } from '../../client/errors.js'
import type { Replica } from '../../server/replica/index.js'
import { RunningReplica } from '../../server/replica/running-replica.js'
import { toApplication } from '../../server/replica/state-machine.js'
import { type Machine, Simulation } from '../simulator/simulation.js'
import { listSeeds } from '../support/depth.js'
import { Journal } from './journal.js'

const SEEDS = listSeeds(2, 8)

let simulation: Simulation
let nodes: Map<Machine, { replica: Replica<string, number>; journal: Journal }>
let installs: number

afterEach(() => simulation.stop())

async function boot(machine: Machine): Promise<void> {
  if (machine.isUp) return
  if (machine.failure) return simulation.reportCrash(machine.failure)
  const journal = new Journal()
  machine.application = toApplication(journal)
  nodes.delete(machine)
  await machine.boot()
  if (machine.member === undefined) return
  const control = { failed: new Promise<Error>(() => {}), stop: () => machine.stop() }
  nodes.set(machine, { journal, replica: new RunningReplica(machine.member, control) })
}

function heal(): Promise<unknown> {
  simulation.network.healAll()
  for (const machine of simulation.machines) machine.resume()
  return Promise.all(simulation.machines.map(boot))
}

async function start(seed: number): Promise<void> {
  nodes = new Map()
  installs = 0
  simulation = new Simulation({
    seed,
    members: seed % 4 === 0 ? 5 : 3,
    memberOptions: { snapshotCount: 7 + (seed % 10), snapshotCatchupEntries: 3 },
    tuning: { walSegmentBytes: 4096, walReserveBytes: 512 },
    observer: () => ({ installed: () => void installs++ }),
  })
  await simulation.runUntilSettled(heal())
  await simulation.until('a leader', () => simulation.leader !== undefined)
}

/** Makes calls and records their outcomes. */
class History {
  /** Lines that a proposal or a read has shown at a position. */
  readonly seen: [position: number, line: string | undefined][] = []
  readonly refused: string[] = []
  readonly stale: string[] = []
  /** Length that every call must see from now on. */
  #length = 0

  propose(machine: Machine, line: string): void {
    const lengthMin = this.#length + 1
    nodes
      .get(machine)
      ?.replica.propose(line)
      .then(
        (position) => this.#record(position + 1, line, lengthMin),
        (error: ConclaveError) => error.outcomeUnknown || this.refused.push(line),
      )
  }

  read(machine: Machine): void {
    const lengthMin = this.#length
    const node = nodes.get(machine)
    node?.replica
      .read(() => this.#record(node.journal.lines.length, node.journal.lines.at(-1), lengthMin))
      .catch(() => {})
  }

  #record(length: number, lastLine: string | undefined, lengthMin: number): void {
    if (length < lengthMin) this.stale.push(`${length} lines instead of ${lengthMin}`)
    this.#length = Math.max(this.#length, length)
    this.seen.push([length - 1, lastLine])
  }
}

test.each(SEEDS)('seed %i: calls are linearizable and commands are applied once', async (seed) => {
  await start(seed)
  const { machines, network, random } = simulation
  const history = new History()
  let count = 0
  const work = async () => {
    for (let left = random.between(10, 80); left > 0; left--) {
      const awake = machines.filter(({ isPaused }) => !isPaused)
      history.propose(random.pick(awake), `line ${count++}`)
      history.read(random.pick(awake))
      // The next fault hits while the last calls are in progress.
      await simulation.run(random.int(left === 1 ? 4 : 80))
    }
  }
  const faults: ((machine: Machine) => unknown)[] = [
    (machine) => machine.kill(),
    (machine) => machine.powerLoss(),
    (machine) => machine.pause(),
    ({ name }) => network.isolate(name),
    ({ name }) =>
      machines.map((other) => other.name !== name && network.cutOneWay(other.name, name)),
    () => Promise.all(machines.map((machine) => machine.powerLoss())),
  ]
  for (const fault of random.shuffle([...faults, ...faults])) {
    await work()
    await fault((random.chance(0.6) && simulation.leader) || random.pick(machines))
    await work()
    void heal()
  }
  await simulation.run(10_000)

  const reads = [...nodes.values()].map(({ replica, journal }) => replica.read(() => journal.lines))
  const states = await simulation.runUntilSettled(Promise.all(reads))
  const lines = states[0]!
  expect(states).toEqual(machines.map(() => lines))
  expect(new Set(lines).size).toBe(lines.length)
  expect(history.seen.filter(([position, line]) => lines[position] !== line)).toEqual([])
  expect(history.refused.filter((line) => lines.includes(line))).toEqual([])
  expect(history.stale).toEqual([])
  expect(history.seen.length).toBeGreaterThan(200)
  expect(installs).toBeGreaterThan(0)
})

test('without a majority, a proposal has an unknown outcome and a read fails', async () => {
  await start(1)
  const { replica } = nodes.get(simulation.leader!)!
  simulation.network.isolate(simulation.leader!.name)
  const calls = Promise.allSettled([replica.propose('a'), replica.read(() => 1)])
  expect(await simulation.runUntilSettled(calls)).toMatchObject([
    { reason: { code: 'outcome-unknown', outcomeUnknown: true } },
    { reason: { code: 'unavailable', message: expect.stringContaining('majority') } },
  ])
})

test('a learner joins, is promoted and leads, and the old leader is removed', async () => {
  await start(1)
  const settle = <T>(call: Promise<T>) => simulation.runUntilSettled(call)
  const oldMachine = simulation.leader!
  const old = nodes.get(oldMachine)!.replica
  await settle(Promise.all(Array.from({ length: 50 }, (_, i) => old.propose(`line ${i}`))))
  await simulation.run(5_000)
  const machine = simulation.addMachine()
  const id = await settle(old.addMember([machine.peerUrl], { isLearner: true }))
  await expect(settle(old.promoteMember(id))).rejects.toMatchObject({ code: 'member-not-ready' })

  await settle(boot(machine))
  const { replica, journal } = nodes.get(machine)!
  expect(await settle(replica.read(() => journal.lines.length))).toBe(50)
  expect(await settle(replica.propose('from the learner'))).toBe(50)
  expect(journal.applyCount).toBeLessThan(10)
  await simulation.run(5_000)
  await settle(replica.promoteMember(id))
  await settle(old.transferLeadership(id))
  expect(replica.status).toMatchObject({ isLeader: true, leaderId: id })

  await settle(replica.removeMember(old.id))
  await simulation.until('the removed member to stop', () => !oldMachine.isUp)
  const members = await settle(replica.listMembers())
  expect(members).toHaveLength(3)
  expect(members).toContainEqual({ id, name: 'm4', peerUrls: [machine.peerUrl], isLearner: false })
})
