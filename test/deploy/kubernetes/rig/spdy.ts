/** The server's side of SPDY/3, as far as the API server uses it with a kubelet. */

import { readFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { constants, deflateRawSync, deflateSync, inflateSync } from 'node:zlib'
import { PROGRAMS } from './machine.js'

/** The first word of a control frame. That of a data frame is the id of its stream. */
const [SYN_STREAM, SYN_REPLY, RST_STREAM, PING] = [0x80030001, 0x80030002, 0x80030003, 0x80030006]
const FLAG_FIN = 1
const HEAD_BYTES = 8
const FLUSH = { finishFlush: constants.Z_SYNC_FLUSH }
const dictionary = readDictionary()

type Headers = Readonly<Record<string, string>>

/** Accepts an upgrade, and calls `onStream` for each stream that the other side opens. */
export function acceptSpdy(
  socket: Socket,
  protocol: string,
  onStream: (stream: Duplex, headers: Headers) => void,
): void {
  const streams = new Map<number, Duplex>()
  const readHeaders = createHeaderReader()
  let deflate = deflateSync

  function send(word: number, flags: number, body: Buffer, done?: () => void): void {
    const head = Buffer.alloc(HEAD_BYTES)
    head.writeUInt32BE(word)
    head.writeUInt32BE(flags * 2 ** 24 + body.length, 4)
    socket.write(Buffer.concat([head, body]), () => done?.())
  }

  function open(body: Buffer): void {
    const id = body.readUInt32BE()
    // The replies have no headers. Together they are one zlib stream, with one zlib header.
    send(SYN_REPLY, 0, Buffer.concat([body.subarray(0, 4), deflate(Buffer.alloc(4), FLUSH)]))
    deflate = deflateRawSync
    const stream = new Duplex({
      read() {},
      write: (data, _, done) => send(id, 0, data, done),
      final: (done) => send(id, FLAG_FIN, Buffer.alloc(0), done),
    })
    streams.set(
      id,
      stream.on('error', () => {}),
    )
    onStream(stream, readHeaders(body.subarray(10)))
  }

  function endInput(id: number): void {
    streams.get(id)?.push(null)
    streams.delete(id)
  }

  socket.setNoDelay()
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n')
  socket.write(`X-Stream-Protocol-Version: ${protocol}\r\n\r\n`)
  socket.on('end', () => socket.end()).on('close', () => [...streams.keys()].forEach(endInput))
  readFrames(socket, (word, flags, body) => {
    if (word === SYN_STREAM) open(body)
    else if (word === RST_STREAM) endInput(body.readUInt32BE())
    else if (word === PING) send(PING, 0, body)
    else {
      streams.get(word)?.push(body)
      if (flags & FLAG_FIN) endInput(word)
    }
  })
}

function readFrames(socket: Socket, onFrame: (word: number, flags: number, body: Buffer) => void) {
  let input = Buffer.alloc(0)
  socket.on('data', (more: Buffer) => {
    input = Buffer.concat([input, more])
    while (input.length >= HEAD_BYTES) {
      const end = HEAD_BYTES + input.readUIntBE(5, 3)
      if (input.length < end) return
      onFrame(input.readUInt32BE(), input[4]!, input.subarray(HEAD_BYTES, end))
      input = input.subarray(end)
    }
  })
}

/** The header blocks of a connection are one zlib stream, so each is inflated with those before. */
function createHeaderReader(): (block: Buffer) => Headers {
  const blocks: Buffer[] = []
  let at = 0
  return (block) => {
    blocks.push(block)
    const text = inflateSync(Buffer.concat(blocks), { dictionary, ...FLUSH })
    const readWord = () => {
      const start = at + 4
      at = start + text.readUInt32BE(at)
      return text.toString('utf8', start, at)
    }
    const length = text.readUInt32BE(at)
    at += 4
    return Object.fromEntries(Array.from({ length }, () => [readWord(), readWord()]))
  }
}

/** Takes the protocol's fixed dictionary for headers from kubectl, which contains it. */
function readDictionary(): Buffer {
  const kubectl = readFileSync(`${PROGRAMS}/kubectl`)
  const start = kubectl.indexOf('\0\0\0\x07options\0\0\0\x04head')
  return Buffer.from(kubectl.subarray(start, start + 1423))
}
