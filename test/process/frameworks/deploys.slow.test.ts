/** Deploys NestJS and Fastify services as real processes. Needs `dist`. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { cleanups } from '../../support/cleanups.js'
import { endWithParent } from '../../support/processes/end-with-parent.js'
import { ProcessCluster, waitFor } from '../../support/processes/process-cluster.js'

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.start(1)
})
afterAll(() => cluster?.stop())

/** Starts a program, and adds what it prints to `lines`. Returns a function that stops it. */
async function start(lines: string[], program: string, ...args: string[]) {
  const child = spawn(process.execPath, [`dist/test/process/frameworks/${program}.js`, ...args], {
    env: { ...process.env, CONCLAVE_ENDPOINTS: cluster.endpoints.join() },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  endWithParent(child)
  cleanups.push(() => child.kill('SIGKILL'))
  const closed = once(child, 'close')
  const output = createInterface(child.stdout).on('line', (line) => lines.push(line))
  await Promise.race([once(output, 'line'), closed])
  return async () => {
    child.kill('SIGTERM')
    await closed
  }
}

test('a rolling deploy of NestJS with a changed schedule loses and repeats no tick', async () => {
  const lines: string[] = []
  const ticksOf = (job: string) =>
    lines
      .filter((line) => line.startsWith(job))
      .map((line) => Number(line.split(' ')[1]))
      .sort((a, b) => a - b)
  const gapsOf = (job: string) =>
    ticksOf(job)
      .map((tick, i, all) => tick - all[i - 1]!)
      .slice(1)
      .join('')
  const replicas = await Promise.all([1, 2, 3].map(() => start(lines, 'nest-replica', '1')))
  await waitFor('two ticks', () => ticksOf('changing').length >= 2)
  for (const [i, stop] of replicas.entries()) {
    replicas[i] = await start(lines, 'nest-replica', '2')
    await stop()
  }
  await waitFor('the new schedule', () => gapsOf('changing').endsWith('22'))
  for (const stop of replicas) await stop()
  expect(gapsOf('steady')).toMatch(/^1+$/)
  expect(gapsOf('changing')).toMatch(/^1+2+$/)
})

test('two Fastify services call each other while they restart, and no request fails', async () => {
  const services = await Promise.all(
    [
      ['a', 'b'],
      ['b', 'a'],
    ].map(async (names) => {
      const lines: string[] = []
      return { names, lines, stop: await start(lines, 'fastify-service', ...names) }
    }),
  )
  const waitForCalls = async () => {
    const counts = services.map(({ lines }) => lines.length)
    await waitFor('calls', () => services.every(({ lines }, i) => lines.length > counts[i]! + 5))
  }
  for (const service of [...services, ...services]) {
    await waitForCalls()
    await service.stop()
    service.stop = await start(service.lines, 'fastify-service', ...service.names)
  }
  await waitForCalls()
  await Promise.all(services.map(({ stop }) => stop()))
  expect(
    services.flatMap(({ lines }) => lines).filter((line) => line.startsWith('failed')),
  ).toEqual([])
})
