/**
 * Runs the replicated store in three processes. Kills the leader while clients increment a counter,
 * starts it again, and checks that no increment was lost or counted twice.
 */

import type { ChildProcess } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { startWorker, stopWorker } from '../worker-process.js'

const NAMES = ['a', 'b', 'c']
const INCREMENTS = 900

const program = fileURLToPath(new URL('store.js', import.meta.url))
const directory = await mkdtemp(join(tmpdir(), 'conclave-raft-'))
const ports = await findFreePorts(2 * NAMES.length)
const peers = NAMES.map((name, i) => `${name}=http://127.0.0.1:${ports[NAMES.length + i]}`)
const getPort = (name: string) => String(ports[NAMES.indexOf(name)])
const workers = new Map<string, ChildProcess>()
/** The value of the counter in each response. */
const acknowledged: number[] = []
let unknown = 0

function start(name: string): Promise<unknown> {
  const worker = startWorker(program, [name, join(directory, name), getPort(name), ...peers])
  workers.set(name, worker)
  return new Promise((resolve, reject) => {
    worker.once('message', resolve)
    worker.once('exit', () => reject(new Error(`Member ${name} could not start`)))
  })
}

async function call(name: string, path: string, method = 'GET'): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${getPort(name)}${path}`, { method })
  if (!response.ok) throw new Error(await response.text())
  return response.text()
}

async function killLeader(): Promise<void> {
  const roles = await Promise.all(NAMES.map((name) => call(name, '/status')))
  const leader = NAMES[roles.indexOf('leader')]
  if (leader === undefined) return killLeader()
  workers.get(leader)!.kill('SIGKILL')
  console.log(`Killed the leader ${leader} with SIGKILL after ${acknowledged.length} increments`)
}

/** Increments through one member, until the total is reached or a call fails. */
async function runClient(name: string): Promise<void> {
  while (acknowledged.length < INCREMENTS) {
    try {
      acknowledged.push(Number(await call(name, '/visits', 'POST')))
    } catch {
      unknown++
      return
    }
    if (acknowledged.length === INCREMENTS / 3) await killLeader()
  }
}

try {
  await Promise.all(NAMES.map(start))
  await Promise.all([...NAMES, ...NAMES].map(runClient))
  for (const name of NAMES.filter((each) => workers.get(each)!.killed)) {
    await start(name)
    console.log(`Started ${name} again`)
  }
  const counts = await Promise.all(NAMES.map(async (name) => Number(await call(name, '/visits'))))
  const total = acknowledged.length
  console.log(`${total} increments acknowledged, ${unknown} without a response`)
  console.log(`Counters: ${NAMES.map((name, i) => `${name}=${counts[i]}`).join(' ')}`)
  const isCorrect =
    total >= INCREMENTS &&
    new Set(acknowledged).size === total &&
    counts.every((count) => count === counts[0] && count >= total && count <= total + unknown)
  console.log(isCorrect ? 'No increment was lost or counted twice.' : 'The counts are wrong.')
  if (!isCorrect) process.exitCode = 1
} finally {
  await Promise.all([...workers.values()].map(stopWorker))
  await rm(directory, { recursive: true, force: true })
}
