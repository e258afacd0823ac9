/** A restore with `--ran-until` repeats no tick and no token, and one without it is known to. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { type CronJob, Mutex } from '../../../recipes/index.js'
import { BoltReader } from '../../../server/backup/bolt-reader.js'
import { MemoryDatabases } from '../../../server/host/database/memory.js'
import { FaultDisk } from '../../../test/support/disk/fault-disk.js'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import { RestoreBed, takeBackup } from '../../../test/support/state/backup-bed.js'
import { listRepeatable, parseRanUntil, RecipeRecovery } from './recipe-recovery.js'

const EVERY_SECOND = '* * * * * *'
/** The duration of each job's runs. */
const HANDLERS = { latest: 0, all: 0, lanes: 0, single: 0, slow: 4_000, buffered: 2_500 }
const JOBS: CronJob[] = [
  { name: 'latest', schedule: '*/5 * * * * *' },
  { name: 'all', schedule: EVERY_SECOND, catchUp: 'all' },
  { name: 'lanes', schedule: EVERY_SECOND, catchUp: 'all', nodes: 2 },
  { name: 'single', runInMs: 6_000 },
  { name: 'slow', runInMs: 2_000, recover: 'rerun' },
  { name: 'buffered', schedule: EVERY_SECOND, overlap: 'buffer-one' },
]

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

async function backUp(): Promise<Buffer> {
  const view = await sim.settle(sim.members.machines[0]!.member!.openDatabaseView())
  return takeBackup(view).finally(() => view.close())
}

/** Replaces the member's disk with one that has the backup. Returns the command's messages. */
async function restore(backup: Buffer, recovery?: RecipeRecovery): Promise<string> {
  const machine = sim.members.machines[0]!
  await sim.members.kill(machine)
  const [disk, databases] = [new FaultDisk(), new MemoryDatabases()]
  const bed = new RestoreBed(disk, databases, { name: machine.name, ...machine.options })
  await bed.restore(backup, recovery?.options)
  await sim.members.boot(Object.assign(machine, { disk, databases }))
  await sim.members.leader()
  return recovery?.describe().join('\n') ?? ''
}

async function listRisks(backup: Buffer, bumpRevision?: number): Promise<string[]> {
  const view = async (at: number, length: number) => backup.subarray(at, at + length)
  return listRepeatable(await BoltReader.open({ size: backup.length, view }), bumpRevision)
}

const startNodes = (...names: string[]) =>
  Promise.all(names.map((name) => sim.startNode(name, HANDLERS)))

/** Returns the jobs of which a tick has run twice. */
function findRepeated(): string[] {
  const runs = sim.calls.map(({ job, lane, scheduledMs }) => `${job} ${lane} ${scheduledMs}`)
  const repeated = runs.filter((run, i) => runs.indexOf(run) < i)
  return [...new Set(repeated.map((run) => run.split(' ')[0]!))].sort()
}

/** Runs the jobs, takes a backup in the middle, and kills `killed` of the two nodes. */
async function runAndLose(killed: number): Promise<Buffer> {
  const nodes = await startNodes('a', 'b')
  for (const job of JOBS) await sim.put(nodes[0]!, job)
  await sim.run(4_300)
  const backup = await backUp()
  await sim.run(12_000)
  for (const { worker } of nodes.slice(0, killed)) sim.kill(worker)
  return backup
}

test('after a plain restore every kind of job repeats ticks, which the backup shows', async () => {
  const backup = await runAndLose(2)
  await restore(backup)
  await startNodes('c', 'd')
  await sim.run(20_000)
  expect(findRepeated()).toEqual(Object.keys(HANDLERS).sort())
  expect(await listRisks(backup)).toEqual(['fencing tokens', 'cron ticks'])
  expect(await listRisks(backup, 1_000)).toEqual(['cron ticks'])
})

test.each([0, 1, 2])('no tick is repeated if %i of two nodes were lost too', async (killed) => {
  const backup = await runAndLose(killed)
  const untilMs = sim.wallMs
  const messages = await restore(backup, new RecipeRecovery(untilMs))
  const before = sim.calls.length
  const [node] = await startNodes('c', 'd')
  await sim.run(20_000)
  expect(findRepeated()).toEqual([])
  const later = sim.calls.slice(before)
  expect(new Set(later.map(({ job }) => job))).toEqual(
    new Set(['latest', 'all', 'lanes', 'buffered']),
  )
  expect(later.find(({ job }) => job === 'all')!.scheduledMs).toBeLessThan(untilMs + 1_001)
  const earlierTokens = sim.calls.slice(0, before).map(({ fencingToken }) => fencingToken)
  expect(later[0]!.fencingToken).toBeGreaterThan(Math.max(...earlierTokens))
  expect(messages).toMatch(
    /^In 1 cron group, no tick up to .*\nDropped 3 runs.*\n {2}"cron\/g\/open\//,
  )

  await sim.settle(node!.cron.trigger('single'))
  await sim.until('the triggered run', () => sim.ticks('single').length === 2)
})

test('a paused group stays paused, and repeats no tick when it is resumed', async () => {
  const [old] = await startNodes('a')
  await sim.put(old!, { name: 'all', schedule: EVERY_SECOND, catchUp: 'all' })
  await sim.run(2_000)
  await sim.settle(old!.cron.pause({ note: 'for the move' }))
  const backup = await backUp()
  await sim.settle(old!.cron.resume({}))
  await sim.run(5_000)
  sim.kill(old!.worker)
  await restore(backup, new RecipeRecovery(sim.wallMs))
  const before = sim.calls.length
  const [node] = await startNodes('b')
  await sim.run(8_000)
  expect(sim.calls).toHaveLength(before)
  await sim.settle(node!.cron.resume({}))
  await sim.until('a tick', () => sim.calls.length > before + 2)
  expect(findRepeated()).toEqual([])
})

test('tokens keep rising if the same backup is restored again, and other keys stay', async () => {
  const takeToken = (name: string) =>
    sim.settle(new Mutex(sim.worker(name).client, 'printer').using((lock) => lock.fencingToken))
  const foreign = ['a/b/jobs/c', 'a/b/open/c/000000000000001', 'a/b/paused/@group']
  for (const key of foreign) await sim.members.put(sim.members.machines[0]!, key, 'null')
  const tokens = [await takeToken('first')]
  const backup = await backUp()
  for (const name of ['second', 'third']) {
    await sim.run(1_000)
    expect(await restore(backup, new RecipeRecovery(sim.wallMs))).toBe('')
    tokens.push(await takeToken(name))
    expect(tokens.at(-1)).toBeGreaterThan(tokens.at(-2)!)
  }
  expect(await sim.keys()).toEqual(foreign)
  expect(await listRisks(backup)).toEqual(['fencing tokens'])
  expect(await listRisks(backup, 1_000)).toEqual([])
})

test('tokens keep rising over restores of a cluster that has just been restored', async () => {
  const tokens: number[] = []
  let backup = await backUp()
  for (const isNewBackup of [true, false, true, false]) {
    await sim.run(1_000)
    await restore(backup, new RecipeRecovery(sim.wallMs))
    if (isNewBackup) backup = await backUp()
    const mutex = new Mutex(sim.worker(`w${tokens.length}`).client, 'printer')
    tokens.push(await sim.settle(mutex.using((lock) => lock.fencingToken)))
  }
  expect(tokens.filter((token, i) => token <= (tokens[i - 1] ?? 0))).toEqual([])
  const early = new RestoreBed().restore(backup, new RecipeRecovery(sim.wallMs - 60_000).options)
  await expect(early).rejects.toThrow(/give a time after the backup/)
})

test('a time before the last tick in the backup causes a warning', async () => {
  const startMs = sim.wallMs
  const messages = await restore(await runAndLose(2), new RecipeRecovery(startMs))
  expect(messages).toMatch(/^Warning: .* ran longer than --ran-until says/)
})

test('members that were given different times belong to different clusters', async () => {
  const backup = await runAndLose(2)
  const ids = [1, 1, 2].map(async (untilMs) => {
    const { options } = new RecipeRecovery(untilMs, 1_000)
    return (await new RestoreBed().restore(backup, options)).clusterId
  })
  const [first, same, other] = await Promise.all(ids)
  expect([same === first, other === first]).toEqual([true, false])
})

test('several members need a time that means the same everywhere', () => {
  const nowMs = Date.parse('2030-01-31T12:00:00Z')
  expect(parseRanUntil('2030-01-31T13:01:00+01:00', nowMs, false)).toBe(nowMs + 60_000)
  expect(parseRanUntil('now', nowMs, true)).toBe(nowMs)
  for (const text of ['now', '5m ago', '03:12', '2030-01-29', '2030-01-29 10:00'])
    expect(() => parseRanUntil(text, nowMs, false)).toThrow(/use --ran-until 2030-.*Z for all/)
})
