/**
 * The keys with which a process waits for locks, in memory that its event loop shares with the renewal
 * thread. During a long block, the thread withdraws them, so that the process wins nothing new.
 *
 * A page has slots of one size. Each slot has a state, the length of a key, and the key. The state is
 * 0 if the slot is free, a new positive number for each waiter, and its negative once the thread has
 * withdrawn that waiter. Both sides change it atomically, so a waiter is either granted or withdrawn.
 */

const HEADER_BYTES = 8
const SLOT_BYTES_MIN = 128
const FIRST_PAGE_SLOTS = 8
const TICKET_MAX = 2 ** 31 - 1

/** Shared memory with slots of `slotBytes` each. */
export interface KeyPage {
  readonly memory: SharedArrayBuffer
  readonly slotBytes: number
}

/** A key that a caller has not been granted yet. */
export interface WaitingKey {
  /** Whether the thread has deleted the key, or may still do so. */
  readonly isWithdrawn: boolean
  /** Called some time after the key is withdrawn. */
  onWithdrawn?: (() => void) | undefined
  /** Keeps the thread from withdrawing the key. Returns false if it is too late. Idempotent. */
  end(): boolean
}

interface Slot {
  readonly header: Int32Array
  readonly key: Buffer
}

function listSlots({ memory, slotBytes }: KeyPage): Slot[] {
  return Array.from({ length: memory.byteLength / slotBytes }, (_, i) => ({
    header: new Int32Array(memory, i * slotBytes, 2),
    key: Buffer.from(memory, i * slotBytes + HEADER_BYTES, slotBytes - HEADER_BYTES),
  }))
}

/** A class, since an object literal with a getter is slow to create. */
class SlotKey implements WaitingKey {
  onWithdrawn: (() => void) | undefined
  readonly #header: Int32Array
  readonly #onEnd: (isWithdrawn: boolean) => void
  #endState: number | undefined

  constructor(header: Int32Array, onEnd: (isWithdrawn: boolean) => void) {
    this.#header = header
    this.#onEnd = onEnd
  }

  get isWithdrawn(): boolean {
    return (this.#endState ?? Atomics.load(this.#header, 0)) < 0
  }

  end(): boolean {
    if (this.#endState === undefined) {
      this.#endState = Atomics.exchange(this.#header, 0, 0)
      this.#onEnd(this.#endState < 0)
    }
    return this.#endState > 0
  }
}

/** The event loop's side, for one lease. */
export class WaitingKeys {
  readonly pages: KeyPage[] = []
  /** Whether any key has been withdrawn. Its deletion may arrive late. */
  hasWithdrawn = false
  readonly #onPage: () => void
  /** By the size of a slot. */
  readonly #pools = new Map<number, { readonly free: Slot[]; count: number }>()
  readonly #waiting = new Set<WaitingKey>()
  #ticket = 0

  /** @param onPage called when {@link pages} has grown. */
  constructor(onPage: () => void) {
    this.#onPage = onPage
  }

  /** Adds a key before its creation is sent. */
  add(key: string): WaitingKey {
    const free = this.#getFreeSlots(Buffer.byteLength(key))
    const slot = free.pop()!
    const { header } = slot
    header[1] = slot.key.write(key)
    this.#ticket = (this.#ticket % TICKET_MAX) + 1
    Atomics.store(header, 0, this.#ticket)
    const waiting: WaitingKey = new SlotKey(header, (isWithdrawn) => {
      this.#waiting.delete(waiting)
      this.hasWithdrawn ||= isWithdrawn
      free.push(slot)
    })
    this.#waiting.add(waiting)
    return waiting
  }

  /** Tells the waiters that have been withdrawn. */
  notify(): void {
    for (const waiting of this.#waiting) if (waiting.isWithdrawn) waiting.onWithdrawn?.()
  }

  #getFreeSlots(keyBytes: number): Slot[] {
    let slotBytes = SLOT_BYTES_MIN
    while (slotBytes < HEADER_BYTES + keyBytes) slotBytes *= 2
    const pool = this.#pools.get(slotBytes) ?? { free: [], count: 0 }
    if (pool.free.length > 0) return pool.free
    const count = Math.max(FIRST_PAGE_SLOTS, pool.count)
    const page = { memory: new SharedArrayBuffer(count * slotBytes), slotBytes }
    for (const slot of listSlots(page)) pool.free.push(slot)
    pool.count += count
    this.#pools.set(slotBytes, pool)
    this.pages.push(page)
    this.#onPage()
    return pool.free
  }
}

/** For the thread: whether a key is waiting, and has not been withdrawn. */
export function hasWaitingKeys(pages: readonly KeyPage[]): boolean {
  return pages.some(({ memory, slotBytes }) =>
    new Int32Array(memory).some((state, i) => state > 0 && (4 * i) % slotBytes === 0),
  )
}

/** For the thread: withdraws all waiting keys. Returns them and the earlier ones, by their tickets. */
export function withdrawKeys(pages: readonly KeyPage[]): Map<number, Buffer> {
  const withdrawn = new Map<number, Buffer>()
  for (const { header, key } of pages.flatMap(listSlots)) {
    const state = Atomics.load(header, 0)
    if (state === 0) continue
    const copy = Buffer.from(key.subarray(0, header[1]))
    // If the state is unchanged, so is the key.
    if (Atomics.compareExchange(header, 0, state, -Math.abs(state)) === state)
      withdrawn.set(Math.abs(state), copy)
  }
  return withdrawn
}
