/**
 * A worker process that repeatedly puts and gets a small key, and records the latencies.
 */

import type { Channel } from '../client/host/transport.js'
import { GrpcTransport } from '../client/host/transport-grpc.js'
import { KV } from '../client/wire/methods.js'
import { serveParent } from './worker-process.js'

/** Pause between two calls of the same kind, in milliseconds. */
const PAUSE_MS = 5
const TIMEOUT_MS = 60_000

/** Latencies in milliseconds, in no particular order. */
export interface ProbeResult {
  readonly putMs: readonly number[]
  readonly getMs: readonly number[]
  readonly failures: readonly string[]
}

let isRunning = false
let loops: Promise<unknown> = Promise.resolve()
let putMs: number[] = []
let getMs: number[] = []
let failures: string[] = []
let channels: Channel[] = []

async function loop(call: () => Promise<unknown>, latenciesMs: number[]): Promise<void> {
  while (isRunning) {
    const startedMs = performance.now()
    await call().catch((error: Error) => failures.push(error.message))
    latenciesMs.push(performance.now() - startedMs)
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
}

serveParent({
  async start({ endpoint }: { endpoint: string }) {
    const transport = new GrpcTransport()
    channels = [transport.connect(endpoint), transport.connect(endpoint)]
    const [puts, gets] = channels
    const key = Buffer.from('a small key')
    const options = { timeoutMs: TIMEOUT_MS }
    const put = () => puts!.call(KV.put, { key, value: Buffer.alloc(64) }, options)
    const get = () => gets!.call(KV.range, { key }, options)
    // Establish the connections before the measurement.
    await put()
    await get()
    putMs = []
    getMs = []
    failures = []
    isRunning = true
    loops = Promise.all([loop(put, putMs), loop(get, getMs)])
  },
  async stop(): Promise<ProbeResult> {
    isRunning = false
    await loops
    for (const channel of channels) channel.close()
    return { putMs, getMs, failures }
  },
})
