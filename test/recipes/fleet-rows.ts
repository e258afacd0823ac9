/** What each recipe does in `fleet.slow.test.ts`, and the bounds on what that costs. */

import type { Client } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import * as recipes from '../../recipes/index.js'

type Operation = () => Promise<unknown>
/** An upper bound for one operation, or a function from the number of clients to it. */
type Bound = number | ((clientCount: number) => number)

/** One use of a recipe by every client of a fleet. */
export interface FleetRow {
  /** Its page in docs/recipes, and after a comma what sets the row apart. */
  readonly name: string
  readonly server?: 'etcd'
  readonly requests: Bound
  readonly events: Bound
  /** Prepares a client, and returns its operation. */
  start(client: Client, index: number, clientCount: number): Operation | Promise<Operation>
}

const using =
  <T>(
    create: (client: Client, index: number, count: number) => T | Promise<T>,
    run: (recipe: T, client: Client) => Promise<unknown>,
  ): FleetRow['start'] =>
  async (client, index, count) => {
    const recipe = await create(client, index, count)
    return () => run(recipe, client)
  }

const hold = (lock: { using(work: () => Promise<void>): Promise<unknown> }, { clock }: Client) =>
  lock.using(() => sleep(clock, 5))
const counter = using(
  (client) => new recipes.Counter(client, 'x'),
  (one) => one.add(),
)
const sequence = using(
  (client) => new recipes.Sequence(client, 'x'),
  (one) => one.next(),
)
const limiter = using(
  (client) => new recipes.RateLimiter(client, 'x', { limit: 1e7, intervalMs: 60_000 }),
  (one) => one.take(),
)
const exhausted = using(
  (client) => new recipes.RateLimiter(client, 'x', { limit: 50, intervalMs: 1_000, burst: 5 }),
  (one) => one.acquire(),
)
const stm = (client: Client) => () =>
  recipes.stm(client, async (tx) => tx.put('x', Number((await tx.get('x')) ?? 0) + 1))

/** The rows of the test. */
export const FLEET_ROWS: readonly FleetRow[] = [
  { name: 'counter', requests: 1.1, events: 0, start: counter },
  { name: 'counter, on etcd', server: 'etcd', requests: 6, events: 2, start: counter },
  { name: 'sequence', requests: 1.1, events: 0, start: sequence },
  { name: 'sequence, on etcd', server: 'etcd', requests: 6, events: 2, start: sequence },
  { name: 'rate-limiter', requests: 1.1, events: 0, start: limiter },
  { name: 'rate-limiter, on etcd', server: 'etcd', requests: 6, events: 2, start: limiter },
  { name: 'rate-limiter, exhausted', requests: 4, events: 2, start: exhausted },
  {
    name: 'rate-limiter, exhausted on etcd',
    server: 'etcd',
    requests: 4,
    events: 2,
    start: exhausted,
  },
  { name: 'stm', requests: 8, events: 2, start: stm },
  { name: 'stm, on etcd', server: 'etcd', requests: 8, events: 2, start: stm },
  {
    name: 'mutex',
    requests: 3,
    events: 2,
    start: using((client) => new recipes.Mutex(client, 'x'), hold),
  },
]
