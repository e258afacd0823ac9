/**
 * Reads V8's heap limit, and raises or lowers it to suit the memory of the machine or container.
 *
 * V8 fixes the limit when the process starts: half of the memory, at most 2 or 4 GiB.
 */

import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'
import { readFreeAddressSpace } from '../../../client/host/runtime/address-space.js'
import { type Heap, measureHeapData } from './heap.js'

const MiB = 2 ** 20

/** Memory that a member needs outside the heap: Node.js itself, the Raft log and buffers. */
const OUTSIDE_HEAP_BYTES = 256 * MiB

/** Upper bound on V8's default space for new objects, which `heap_size_limit` includes. */
const YOUNG_GENERATION_BYTES_MAX = 192 * MiB

const HEAP_FLAG =
  /--(max[-_]old[-_]space[-_]size(?:[-_]percentage)?|max[-_]heap[-_]size)[= ]([\d.]+)/g

let heap: Heap | undefined

/** Returns the heap of this process or worker thread. */
export function getNodeHeap(): Heap {
  // Under a limit on address space, the database's map leaves a third of what is free.
  heap ??= { bytesMax: Math.min(readHeapBytesMax(), readFreeAddressSpace() / 4), data: new Set() }
  return heap
}

/** Returns the size in bytes of the members' data on the heap; 0 before the first member starts. */
export function readHeapDataBytes(): number {
  return heap === undefined ? 0 : measureHeapData(heap)
}

/**
 * Replaces this process with one whose heap suits the memory. The pid, the parent, the variables
 * and the standard streams stay the same. Call it before anything is written or opened.
 *
 * Returns without effect if a flag sets the heap's size, or if the process cannot be replaced: on
 * Windows, or if it uses inherited descriptors, which would be closed.
 */
export function resizeHeap(): void {
  const { execve, execPath, execArgv, argv, env, versions } = process
  if (!execve || process.platform === 'win32' || versions['deno'] || versions['bun']) return
  if (readHeapFlags().size > 0 || process.channel !== undefined) return
  const settings = [...argv, ...Object.values(env)].join(' ')
  if (/\/(dev|proc\/self)\/fd\//.test(settings)) return
  const flag = `--max-old-space-size=${Math.floor(chooseHeapBytes() / MiB)}`
  try {
    execve(execPath, [process.argv0, flag, ...execArgv, ...argv.slice(1)], env)
  } catch {
    // Node's permission model forbids it. The member runs with V8's default heap.
  }
}

function readHeapBytesMax(): number {
  const flags = readHeapFlags()
  const limit = getHeapStatistics().heap_size_limit
  const percentage = flags.get('max-old-space-size-percentage')
  if (percentage) return Math.min(limit, (readMemoryBytes() * percentage) / 100)
  const sizeMiB = flags.get('max-old-space-size') ?? resourceLimits.maxOldGenerationSizeMb
  if (sizeMiB) return Math.min(limit, sizeMiB * MiB)
  const oldBytes = limit - Math.min(YOUNG_GENERATION_BYTES_MAX, limit / 10)
  return flags.size > 0 ? oldBytes : Math.min(oldBytes, chooseHeapBytes())
}

/** Returns the flags that size the heap, by name. Later ones win, as in Node.js. */
function readHeapFlags(): Map<string, number> {
  const text = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ')
  const matches = [...text.matchAll(HEAP_FLAG)]
  return new Map(matches.map(([, name, value]) => [name!.replaceAll('_', '-'), Number(value)]))
}

/** Leaves a quarter of the memory to the operating system, which caches the database. */
function chooseHeapBytes(): number {
  const bytes = readMemoryBytes()
  return Math.max(bytes / 2, 0.75 * bytes - OUTSIDE_HEAP_BYTES)
}

/** The memory of the machine, or the limit of the control group if that is lower. */
function readMemoryBytes(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
}
