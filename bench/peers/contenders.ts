/** A lock, a queue and a rate limiter of conclave and of its peers, behind common interfaces. */

import { randomUUID } from 'node:crypto'
import { Queue as BullQueue, Worker } from 'bullmq'
import { Etcd3 } from 'etcd3'
import { Redis } from 'ioredis'
import pg from 'pg'
import { RateLimiterRedis } from 'rate-limiter-flexible'
import { type Client, connect } from '../../client/index.js'
import { Coordinator, Mutex, type RateLimit, type RateLimiterOptions } from '../../recipes/index.js'
import { UsageError } from '../../test/support/command-line.js'
import { conclave, findEtcdServer } from '../benchmark-cluster.js'
import { createRedlock } from './redlock.js'
import { type PeerServer, startPostgres, startRedis } from './servers.js'

const LOCK_TTL_MS = 10_000
const CONCURRENCY = 100

/** Acquires a lock and releases it, or takes a permit. */
export type NamedCall = (name: string, caller: number) => Promise<unknown>

/** A queue on a connection of its own. */
export interface JobQueue {
  add(value: object): Promise<unknown>
  addMany(values: readonly object[]): Promise<unknown>
  /** Starts a consumer that handles this many items at a time. */
  consume(handler: () => Promise<void>, concurrency: number): void
  /** Also closes the consumer. */
  close(): Promise<unknown>
}

/** Starts servers when they are first used, and stops them. */
export class Contenders {
  readonly #cleanups: (() => unknown)[] = []
  readonly #clients = new Map<number, Client>()
  readonly #redis: { readonly server: PeerServer; readonly client: Redis }[] = []
  #pool: pg.Pool | undefined

  async mutex(members: number): Promise<NamedCall> {
    const client = await this.#connect(members)
    return (name) => new Mutex(client, name).using(() => {})
  }

  async redlock(servers: number): Promise<NamedCall> {
    const redlock = createRedlock((await this.#startRedis(servers)).map(({ client }) => client))
    return async (name) => (await redlock.acquire([name], LOCK_TTL_MS)).release()
  }

  async advisoryLock(): Promise<NamedCall> {
    const pool = await this.#startPostgres()
    return async (name) => {
      const connection = await pool.connect()
      await connection.query('select pg_advisory_lock(hashtext($1))', [name])
      await connection.query('select pg_advisory_unlock(hashtext($1))', [name])
      connection.release()
    }
  }

  async queue(name: string): Promise<JobQueue> {
    const app = (await this.#openInstances(1))[0]!
    const queue = app.queue<object>(name)
    return {
      add: (value) => queue.enqueue(value),
      addMany: (values) => queue.enqueueMany(values.map((value) => ({ value }))),
      consume: (handler, concurrency) => void queue.consume(handler, { concurrency }),
      close: () => app.close(),
    }
  }

  async bullQueue(name: string): Promise<JobQueue> {
    const { host, port } = (await this.#startRedis(1))[0]!.server
    const connection = { host, port }
    const queue = new BullQueue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
    let worker: Worker | undefined
    return {
      add: (value) => queue.add('job', value),
      addMany: (values) => queue.addBulk(values.map((data) => ({ name: 'job', data }))),
      consume(handler, concurrency) {
        worker = new Worker(name, handler, { connection, concurrency })
      },
      close: () => Promise.all([worker?.close(), queue.close()]),
    }
  }

  /** Spreads the callers over this many clients, as do the next six methods. */
  async orderLock(clients: number, members = 1): Promise<NamedCall> {
    const apps = await this.#openInstances(clients, members)
    return (name, caller) => apps[caller % clients]!.lock(['order', name], () => {})
  }

  async seatHold(clients: number): Promise<NamedCall> {
    const apps = await this.#openInstances(clients)
    const options = { ttlSeconds: LOCK_TTL_MS / 1_000 }
    return async (name, caller) =>
      (await apps[caller % clients]!.hold(['seat', name], options)).release()
  }

  async seatRedlock(clients: number): Promise<NamedCall> {
    const redlocks = (await this.#openRedisClients(clients)).map((one) => createRedlock([one]))
    return async (name, caller) =>
      (await redlocks[caller % clients]!.acquire([name], LOCK_TTL_MS)).release()
  }

  async orderRedlock(clients: number): Promise<NamedCall> {
    const redlocks = (await this.#openRedisClients(clients)).map((one) => createRedlock([one]))
    return (name, caller) => redlocks[caller % clients]!.using([name], LOCK_TTL_MS, async () => {})
  }

  /** @throws UsageError if etcd is not installed. */
  async orderEtcd3(clients: number, members: number): Promise<NamedCall> {
    const etcd = findEtcdServer()
    if (etcd === undefined)
      throw new UsageError('etcd is not on the PATH: install it, or set ETCD_BIN')
    const { endpoints, stop } = await etcd.start(members)
    const all = Array.from({ length: clients }, () => new Etcd3({ hosts: [...endpoints] }))
    this.#cleanups.push(stop, ...all.map((one) => () => one.close()))
    return (name, caller) => {
      const lock = all[caller % clients]!.lock(`order/${name}`).ttl(LOCK_TTL_MS / 1_000)
      return lock.do(() => {})
    }
  }

  async rateLimiter(clients: number, rate: RateLimiterOptions): Promise<NamedCall> {
    const apps = await this.#openInstances(clients)
    return (name, caller) => apps[caller % clients]!.limiter(name, rate).take()
  }

  async flexibleRateLimiter(
    clients: number,
    { limit, intervalMs }: RateLimit,
    blocksInMemory = false,
  ): Promise<NamedCall> {
    const options = {
      points: limit,
      duration: intervalMs / 1_000,
      ...(blocksInMemory && { inMemoryBlockOnConsumed: limit }),
    }
    const limiters = (await this.#openRedisClients(clients)).map(
      (storeClient) => new RateLimiterRedis({ storeClient, ...options }),
    )
    const ignoreRefusal = (reason: unknown) => {
      if (reason instanceof Error) throw reason
    }
    return (name, caller) => limiters[caller % clients]!.consume(name).catch(ignoreRefusal)
  }

  /** Closes all clients and stops all servers. */
  async stop(): Promise<void> {
    for (const cleanup of this.#cleanups.splice(0).reverse()) await cleanup()
  }

  async #openInstances(length: number, members = 1): Promise<Coordinator[]> {
    const endpoints = [...(await this.#connect(members)).endpoints]
    const options = { service: 'bench', endpoints, clientOptions: { env: {} } }
    const apps = Array.from(
      { length },
      () => new Coordinator({ ...options, instance: randomUUID() }),
    )
    this.#cleanups.push(() => Promise.all(apps.map((app) => app.close())))
    return apps
  }

  async #openRedisClients(length: number): Promise<Redis[]> {
    const { client } = (await this.#startRedis(1))[0]!
    const clients = Array.from({ length }, () => client.duplicate())
    this.#cleanups.push(...clients.map((one) => () => one.disconnect()))
    return clients
  }

  async #connect(members: number): Promise<Client> {
    if (!this.#clients.has(members)) {
      const cluster = await conclave.start(members)
      const client = connect({ endpoints: cluster.endpoints, env: {} })
      this.#cleanups.push(cluster.stop, () => client.close())
      this.#clients.set(members, client)
    }
    return this.#clients.get(members)!
  }

  async #startRedis(count: number) {
    while (this.#redis.length < count) {
      const server = await startRedis()
      const client = new Redis(server.port, server.host)
      this.#cleanups.push(server.stop, () => client.disconnect())
      this.#redis.push({ server, client })
    }
    return this.#redis.slice(0, count)
  }

  async #startPostgres(): Promise<pg.Pool> {
    if (this.#pool === undefined) {
      const { host, port, stop } = await startPostgres()
      const pool = new pg.Pool({ host, port, user: 'postgres', max: CONCURRENCY })
      // Connections that are still closing report the shutdown of the server.
      pool.on('error', () => {})
      this.#cleanups.push(stop, () => pool.end())
      this.#pool = pool
    }
    return this.#pool
  }
}
