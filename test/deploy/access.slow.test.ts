/**
 * Draws sequences of `credentials`, `certs` and restores. After each step, every user may do exactly
 * what the commands have asked for, and no revoked key works.
 */

import { existsSync, rmSync } from 'node:fs'
import { expect, jest, test } from '@jest/globals'
import * as fc from 'fast-check'
import { connectPatiently } from '../support/client/patient.js'
import { STAND_IN_TOOLS, type StandInCluster } from '../support/deploy/stand-in-cluster.js'
import { createMachines } from '../support/deploy/stand-in-machines.js'
import { byDepth, FIRST_SEED } from '../support/depth.js'
import { OperatedFolder } from '../support/operated-folder.js'
import { describeWithTools } from '../support/skip.js'
import { isServed } from '../support/tools/is-served.js'
import {
  applyRequest,
  listAccess,
  PREFIXES,
  RANGES,
  type Request,
  type Wishes,
} from './access-model.js'

jest.setTimeout(900_000)

const maybe = <T>(values: readonly T[], blanks: number) =>
  fc.constantFrom(...Array<undefined>(blanks).fill(undefined), ...values)
const REQUEST = fc.record({
  revoke: maybe([true], 2),
  prefix: maybe(PREFIXES, 4),
  queue: maybe(['mails'], 3),
  read: maybe(RANGES, 3),
  write: maybe(RANGES, 3),
  maxKeys: maybe([500, 600], 8),
})
const ACTION = fc.oneof(
  { weight: 8, arbitrary: REQUEST },
  { weight: 1, arbitrary: fc.constantFrom('lose', 'renew', 'revoke', 'save', 'restore') },
)
const STEP = fc.tuple(fc.constantFrom('orders', 'orders', 'billing'), ACTION)
type Step = readonly [name: string, action: Request | string]

/** Holds each kind of step, and the sequences in which commands once did more than was asked. */
const EXAMPLE: readonly Step[] = [
  { prefix: 'staging' },
  { maxKeys: 500 },
  { queue: 'mails', read: 'p/' },
  { write: 'p/' },
  'save',
  { revoke: true, read: 'p/' },
  'lose',
  'revoke',
  'restore',
  { revoke: true, write: 'p/' },
  'renew',
].map((action) => ['orders', action])

/** Runs steps on a cluster, and on the model. */
class Operator {
  #wishes = new Map<string, Wishes>()
  #backup: { readonly path: string; readonly wishes: Map<string, Wishes> } | undefined
  readonly #revoked: ReturnType<OperatedFolder['copyTls']>[] = []
  readonly #endpoint: string
  #backupCount = 0

  constructor(
    readonly folder: OperatedFolder,
    readonly cluster: StandInCluster,
  ) {
    this.#endpoint = cluster.find('a').machine.map('https://localhost:2379')
  }

  async run([name, action]: Step): Promise<void> {
    const { folder, cluster } = this
    const holder = `credentials/${name}`
    const tls = existsSync(folder.path(holder)) ? folder.copyTls(holder) : undefined
    const deploy = (...args: string[]) =>
      cluster.mustDeploy(...args, `--endpoints=${this.#endpoint}`)
    if (typeof action === 'object') {
      const flags = Object.entries(action).flatMap(([flag, value]) =>
        value ? `--${flag.replace('Keys', '-keys')}${value === true ? '' : `=${value}`}` : [],
      )
      await this.#credentials(name, ...flags)
      const after = applyRequest(this.#wishes.get(name), action)
      if (after) this.#wishes.set(name, after)
      else if (this.#wishes.delete(name)) await deploy().then(() => this.#revoked.push(tls!))
    } else if (action === 'lose') rmSync(folder.path(holder), { recursive: true, force: true })
    else if (action === 'renew') await folder.run('certs', 'renew').then(() => deploy())
    else if (action === 'revoke' && tls) {
      await folder.run('certs', 'revoke', holder).then(() => deploy())
      this.#revoked.push(tls)
    } else if (action === 'save')
      this.#backup = {
        path: await cluster.save(`${this.#backupCount++}`),
        wishes: new Map(this.#wishes),
      }
    else if (action === 'restore' && this.#backup) {
      await deploy('--restore', this.#backup.path)
      for (const gone of this.#wishes.keys())
        if (!this.#backup.wishes.has(gone))
          rmSync(folder.path(`credentials/${gone}`), { recursive: true })
      this.#wishes = new Map(this.#backup.wishes)
    }
    if (action === 'lose' || action === 'restore') await this.#followAdvice()
  }

  async check(): Promise<void> {
    const { machine } = this.cluster.find('a')
    const users = await machine.withClient(({ auth }) => auth.users.list())
    expect(users.sort()).toEqual([...this.#wishes.keys(), 'root'].sort())
    for (const [name, wishes] of this.#wishes) {
      const expected = listAccess(name, wishes)
      expect(await this.#tryKeys(name, Object.keys(expected))).toEqual(expected)
      const { roles } = await machine.withClient(({ auth }) => auth.users.get(name))
      const limits = wishes.maxKeys ? [`limits:${name}:keys=${wishes.maxKeys}`] : []
      expect(roles).toEqual([...limits, `service:${name}`])
    }
    for (const tls of this.#revoked) expect(await isServed(this.#endpoint, tls)).toBe(false)
  }

  #credentials(...args: string[]) {
    return this.folder.attempt('credentials', ...args, `--endpoints=${this.#endpoint}`)
  }

  /** Asks for the files of each service, with the flags that the command names. */
  async #followAdvice(): Promise<void> {
    for (const name of this.#wishes.keys()) {
      const flags = (await this.#credentials(name)).stderr.match(/ --[a-z-]+/g) ?? []
      for (const flag of flags) await this.#credentials(name, flag.trim())
    }
  }

  async #tryKeys(username: string, keys: readonly string[]): Promise<Record<string, string>> {
    const holder = `credentials/${username}`
    const [password] = /[\da-f]{48}/.exec(this.folder.read(`${holder}/conclave.env`))!
    const [tls, auth] = [this.folder.copyTls(holder), { username, password }]
    const client = connectPatiently({ endpoints: this.#endpoint, env: {}, tls, auth })
    const toLetter = (call: Promise<unknown>, letter: string) =>
      call.then(
        () => letter,
        ({ code }) => (code === 'permission-denied' ? '' : code),
      )
    const tryKey = async (key: string) => [
      key,
      (await toLetter(client.kv.get(key), 'r')) + (await toLetter(client.kv.put(key, ''), 'w')),
    ]
    return Object.fromEntries(await Promise.all(keys.map(tryKey)).finally(() => client.close()))
  }
}

describeWithTools(STAND_IN_TOOLS, 'after any commands', () => {
  test('users may do what was asked, and revoked keys nothing', async () => {
    const folder = await OperatedFolder.create('--hosts=a,b,c')
    for (const id of 'abc')
      folder.edit(`members/${id}/conclave.env`, (text) => `${text}ETCD_BCRYPT_COST=4\n`)
    const operator = new Operator(folder, await createMachines(folder.dir))
    await operator.cluster.mustDeploy()
    // Each sequence continues from the last, since a new cluster would take longer than the steps.
    const steps = fc.array<Step>(STEP, { minLength: 20, maxLength: 20 })
    const property = fc.property(steps, async (sequence) => {
      for (const step of sequence) await operator.run(step).then(() => operator.check())
    })
    const numRuns = Number(process.env['TEST_SEEDS'] ?? byDepth(2, 4))
    await fc.assert(property, {
      seed: FIRST_SEED,
      numRuns,
      examples: [[[...EXAMPLE]]],
      endOnFailure: true,
    })
  })
})
