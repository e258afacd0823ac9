/** A server process with a small heap survives whatever a client opens and never closes. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Channel } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { type Client, connect } from '../../client/index.js'
import { Lease, Lifeline } from '../../client/wire/methods.js'
import { IS_FULL } from '../support/depth.js'
import { COMMAND, ProcessCluster } from '../support/processes/process-cluster.js'
import { runInProcess } from '../support/tools/own-command.js'

const HEAP_MIB = 32
const TIMEOUT_MS = 300_000

let cluster: ProcessCluster
let endpoint: string
let neighbour: Client
let channel: Channel
const opened: { close(): void }[] = []

function keep<T extends { close(): void }>(closable: T): T {
  opened.push(closable)
  return closable
}

const createClient = () => keep(connect({ endpoints: [endpoint], timeoutMs: 60_000 }))

beforeEach(async () => {
  const first = [`--max-old-space-size=${HEAP_MIB}`, COMMAND, 'server', '--enable-v2']
  cluster = await ProcessCluster.start(1, { server: { program: process.execPath, first } })
  endpoint = cluster.members[0]!.endpoint
  neighbour = createClient()
  await neighbour.kv.put('k', 'v')
  channel = keep(new GrpcTransport().connect(endpoint))
})

afterEach(async () => {
  for (const closable of opened.splice(0)) closable.close()
  await cluster.stop()
})

/** Repeats `open` in batches until it rejects, and returns the error. */
async function leak(open: (i: number) => Promise<unknown>, batch = 200): Promise<unknown> {
  for (let i = 0; ;) {
    const results = await Promise.allSettled(Array.from({ length: batch }, () => open(i++)))
    const failure = results.find((result) => result.status === 'rejected')
    if (failure !== undefined) return failure.reason
  }
}

async function expectNeighbourToWork(): Promise<void> {
  const watcher = neighbour.watch('k')
  await watcher.created
  await neighbour.kv.put('k', 'v')
  for await (const _ of watcher) break
  cluster.members[0]!.assertUp()
}

test(
  'leaked watches are refused, and doctor names their client',
  async () => {
    const client = createClient()
    const error = await leak((i) => client.watch(`${i}`.padEnd(500, '.')).created)
    expect(error).toMatchObject({ code: 'no-space' })
    await expectNeighbourToWork()
    const { stdout } = await runInProcess(['doctor', '-w', 'json', `--endpoints=${endpoint}`])
    expect(stdout).toContain('The address 127.0.0.1 holds the most')
  },
  TIMEOUT_MS,
)

test(
  'leaked lifelines with a long header are refused',
  async () => {
    const open = () =>
      new Promise((message, close) =>
        channel
          .stream(Lifeline.hold, { metadata: { baggage: 'a'.repeat(4_000) } })
          .receive({ message, close }),
      )
    expect(String(await leak(open))).toContain('too many requests')
    await expectNeighbourToWork()
  },
  TIMEOUT_MS,
)

if (IS_FULL)
  test(
    'a stream whose responses are never read is ended',
    async () => {
      const stream = channel.stream(Lease.leaseKeepAlive)
      stream.pause()
      stream.receive({ message() {}, close() {} })
      const countRefusals = async () => {
        const probe = neighbour.maintenance.probe(endpoint, {})
        return (await probe.readMetrics(['conclave_client_memory_refusals_total']))[0]?.value
      }
      while (!(await countRefusals())) for (let i = 0; i < 2_000; i++) stream.send({ ID: 1n })
      await expectNeighbourToWork()
    },
    TIMEOUT_MS,
  )

if (IS_FULL)
  test(
    'leaked clients are refused',
    async () => {
      const error = await leak(() => createClient().watch('other').created, 50)
      expect(error).toMatchObject({ code: 'no-space' })
      await neighbour.kv.put('k', 'v')
    },
    TIMEOUT_MS,
  )

if (IS_FULL)
  test.each(['/v3/watch', '/v2/keys/k?wait=true'])(
    'leaked requests to %s are refused',
    async (path) => {
      const responses: Response[] = []
      const open = async () => {
        const body = path.startsWith('/v3') ? '{"create_request":{"key":"eA=="}}' : null
        const url = `http://${endpoint.replace('http://', '')}${path}`
        const response = await fetch(url, { method: body ? 'POST' : 'GET', body })
        if (!response.ok) throw new Error(await response.text())
        responses.push(response)
      }
      expect(String(await leak(open, 50))).toContain('holds the most')
      await neighbour.kv.put('k', 'v')
    },
    TIMEOUT_MS,
  )

if (IS_FULL)
  test(
    'a change reaches all watches of a key, although they nearly fill the heap',
    async () => {
      const watchers = Array.from({ length: 22 }, createClient).flatMap((client) =>
        Array.from({ length: 1_500 }, () => client.watch('k')),
      )
      await Promise.all(watchers.map(({ created }) => created))
      await Promise.all([1, 2, 3, 4].map((n) => neighbour.kv.put('k', `${n}`.repeat(100))))
      for (const watcher of watchers) {
        let count = 0
        for await (const _ of watcher) if (++count === 4) break
      }
      await expectNeighbourToWork()
    },
    TIMEOUT_MS,
  )
