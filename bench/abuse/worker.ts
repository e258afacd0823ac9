/** The process that runs one pattern against the benchmark's member, on the loopback address. */

import { setImmediate, setTimeout } from 'node:timers/promises'
import { ErrorCode, FrameType } from '../../server/host/http2/frames/frames.js'
import {
  OPENING,
  RawClient,
  type ReceivedFrame,
} from '../../server/host/http2/server/raw-client.test.fixture.js'
import { serveParent } from '../worker-process.js'
import { PATTERNS, type Pattern } from './patterns.js'

/** Minimum size of one write, in bytes. */
const BATCH_BYTES = 64 * 1024

/** Argument of the request `run`. */
export interface PatternRun {
  readonly name: string
  readonly url: string
  readonly seconds: number
}

/** Result of the request `run`: how often the server responded in each way. */
export type Responses = Record<string, number>

const responses: Responses = {}
const clients = new Set<RawClient>()
let isRunning = true

function count(response: string | undefined): void {
  if (response !== undefined) responses[response] = (responses[response] ?? 0) + 1
}

function nameError(code: number): string {
  return Object.entries(ErrorCode).find(([, value]) => value === code)?.[0] ?? String(code)
}

/** Describes a frame that reports an error. The server encodes error statuses as literals. */
function describeError({ type, payload }: ReceivedFrame): string | undefined {
  if (type === FrameType.GOAWAY) return `GOAWAY ${nameError(payload.readUInt32BE(4))}`
  if (type === FrameType.RST_STREAM && payload.readUInt32BE(0) !== ErrorCode.NO_ERROR)
    return `reset ${nameError(payload.readUInt32BE(0))}`
  if (type !== FrameType.HEADERS) return undefined
  const text = payload.toString('latin1')
  const status = /grpc-status.([1-9]\d?)/s.exec(text)?.[1]
  if (status !== undefined) return `status ${status}`
  return text.includes('431') ? 'HTTP 431' : undefined
}

/** Sends as fast as the server reads, until the connection closes. */
async function sendRepeatedly({ socket }: RawClient, { repeated }: Pattern): Promise<void> {
  if (repeated === undefined) return
  let stream = 1
  const createBatch = (): Buffer => {
    if (typeof repeated !== 'function')
      return Buffer.alloc(Math.ceil(BATCH_BYTES / repeated.length) * repeated.length, repeated)
    const parts: Buffer[] = []
    for (let bytes = 0; bytes < BATCH_BYTES; stream += 2) {
      parts.push(repeated(stream))
      bytes += parts.at(-1)!.length
    }
    return Buffer.concat(parts)
  }
  while (socket.writable) {
    await new Promise((resolve) => socket.write(createBatch(), resolve))
    await setImmediate()
  }
}

async function keepConnected(url: string, pattern: Pattern): Promise<void> {
  while (isRunning) {
    const client = new RawClient(url)
    const { socket } = client
    clients.add(client)
    socket.on('data', () => {
      for (const received of client.frames.splice(0)) count(describeError(received))
    })
    // Without this, unsent bytes would delay the next connection.
    socket.on('end', () => socket.destroy())
    let outcome = 'not connected'
    socket.on('connect', () => {
      outcome = 'closed'
    })
    if (pattern.neverReads) socket.pause()
    client.send(pattern.opening ?? OPENING)
    void sendRepeatedly(client, pattern)
    await client.closed
    clients.delete(client)
    count(outcome)
  }
}

async function start(url: string, pattern: Pattern): Promise<void> {
  for (let i = 0; i < (pattern.connections ?? 1) && isRunning; i++) {
    void keepConnected(url, pattern)
    await setImmediate()
  }
}

serveParent({
  ready: () => {},
  async run({ name, url, seconds }: PatternRun): Promise<Responses> {
    void start(url, PATTERNS[name]!)
    await setTimeout(seconds * 1000)
    isRunning = false
    const open = [...clients].filter(({ socket }) => !socket.connecting).length
    for (const { socket } of clients) socket.destroy()
    return { ...responses, open }
  },
})
