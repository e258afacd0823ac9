/**
 * Property test of the authorizer, with 50,000 random requests while permissions change at random.
 * The declared effects must equal the keys that the model touches, and the verdict must equal that
 * of a search through all permissions for each key.
 */

import { expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { type Permission, Type } from '../../client/wire/generated/auth.js'
import { AuthCommand } from '../../client/wire/generated/command.js'
import { contains } from '../../server/mvcc/interval.js'
import { findRejection } from '../../server/state/auth/authorize.js'
import { callEffects, type Effect } from '../../server/state/auth/effects.js'
import { describeValue } from '../checkers/describe-value.js'
import { byDepth, listSeeds } from '../support/depth.js'
import type { Call } from '../support/model/call.js'
import { CallGenerator, DEFAULT_KEYS } from '../support/model/generate.js'
import { Model } from '../support/model/model.js'
import { bytesOf } from '../support/model/requests.js'
import { type Access, ModelUsers } from '../support/model/users.js'
import { SeededRandom } from '../support/random.js'
import { AuthBed } from '../support/state/auth-bed.js'
import { MachineBed } from '../support/state/machine-bed.js'
import { findTouchedKeys, listReturnedKeys, PROBE_KEYS, type TouchedKeys } from './touched-keys.js'

const SEEDS = listSeeds(40, 200)
const REQUESTS_PER_SEED = 250
const USERS = ['alice', 'bob']
const ROLES = ['r1', 'r2', 'r3']
const ACCESSES = ['read', 'write'] as const

test('effects and verdicts of random requests match the model', async () => {
  const counts = new Map<string, number>()
  for (const seed of SEEDS) {
    const bed = await MachineBed.open()
    const trial = new Trial(seed, new AuthBed(bed))
    for (let i = 0; i < REQUESTS_PER_SEED; i++) {
      const outcome = trial.step()
      counts.set(outcome, (counts.get(outcome) ?? 0) + 1)
    }
    bed.machine.close()
  }
  const rare = ['range', 'put', 'deleteRange', 'txn', 'leaseRevoke', 'compaction']
    .flatMap((kind) => [`${kind} allowed`, `${kind} denied`])
    .filter((outcome) => (counts.get(outcome) ?? 0) < byDepth(1, 50))
  expect(rare).toEqual([])
})

/** A state machine and the model, which get the same changes and requests. */
class Trial {
  readonly #random: SeededRandom
  readonly #auth: AuthBed
  readonly #calls: CallGenerator
  readonly #model = new Model()
  readonly #users = new ModelUsers()
  readonly #granted: { role: string; perm: Permission }[] = []

  constructor(seed: number, auth: AuthBed) {
    this.#random = new SeededRandom(seed)
    this.#auth = auth
    const options = { invalid: 0, opsMax: 1 + (seed % 3), leases: [1n, 2n] }
    this.#calls = new CallGenerator(this.#random, options)
    for (const name of ['root', ...USERS]) this.#change({ userAdd: { name } })
    for (const name of ROLES) this.#change({ roleAdd: { name } })
    this.#change({ userGrantRole: { user: 'root', role: 'root' } })
    this.#change({ enable: {} })
    for (let i = 0; i < 12; i++) this.#change(this.#drawChange())
  }

  /** Checks one request. @returns its kind and the verdict. */
  step(): string {
    if (this.#random.chance(0.2)) this.#change(this.#drawChange())
    const username = this.#random.chance(0.1) ? 'root' : this.#random.pick(USERS)
    const call = this.#calls.next(this.#model)
    const effects = callEffects({ [call.kind]: call.request })
    const touched = findTouchedKeys(call, this.#model)
    for (const access of ACCESSES)
      this.#compare(call, access, this.#listKeys(effects, access), [...touched[access]].sort())

    const { machine } = this.#auth.bed
    const rejection = findRejection(machine, { username, revision: machine.auth.revision }, effects)
    const isAllowed = this.#allows(username, call, touched, effects)
    const expected = isAllowed ? undefined : etcdErrors.permissionDenied.text
    this.#compare(call, `verdict for ${username}`, rejection?.text, expected)
    if (isAllowed) this.#execute(username, call, touched)
    else if (call.kind !== 'range')
      this.#compare(call, 'result', this.#apply(username, call), expected)
    return `${call.kind} ${isAllowed ? 'allowed' : 'denied'}`
  }

  #allows(username: string, call: Call, touched: TouchedKeys, effects: readonly Effect[]): boolean {
    if (call.kind === 'compaction') return this.#users.isRoot(username)
    return ACCESSES.every((access) =>
      [...touched[access], ...listKeysAroundEmptyRanges(effects, access)].every((key) =>
        this.#users.allowsKey(username, access, key),
      ),
    )
  }

  /** Executes the whole call, which must touch no other keys than its parts. */
  #execute(username: string, call: Call, { read, write }: TouchedKeys): void {
    const before = this.#model.history.length
    const outcome = this.#model.execute(call)
    const changed = this.#model.history.slice(before).map(({ kv }) => kv.key)
    const undeclared = [
      ...changed.filter((key) => !write.has(key)),
      ...listReturnedKeys(outcome).filter((key) => !read.has(key)),
    ]
    this.#compare(call, 'undeclared keys', undeclared, [])
    // A member rejects duplicate keys before it proposes the call.
    if (call.kind === 'range' || (!outcome.ok && outcome.error === 'duplicateKey')) return
    const expected = outcome.ok ? 'ok' : etcdErrors[outcome.error].text
    this.#compare(call, 'result', this.#apply(username, call), expected)
  }

  #apply(username: string, { kind, request }: Call): string {
    return this.#auth.apply(username, { [kind]: request })
  }

  #listKeys(effects: readonly Effect[], access: Access): string[] {
    const includes = (effect: Effect, key: string) =>
      ('keys' in effect && contains(effect.keys, key)) ||
      ('lease' in effect && this.#model.state.get(key)?.lease === effect.lease)
    return PROBE_KEYS.filter((key) =>
      effects.some((effect) => effect.access === access && includes(effect, key)),
    )
  }

  #change(auth: Init<AuthCommand>): void {
    const error = this.#users.execute(AuthCommand.create(auth))
    const expected = error === undefined ? 'ok' : etcdErrors[error].text
    this.#compare(auth, 'result', this.#auth.apply('root', { auth }), expected)
  }

  #drawChange(): Init<AuthCommand> {
    const random = this.#random
    const [user, role] = [random.pick(USERS), random.pick(ROLES)]
    const kind = random.weighted({ grant: 9, revoke: 4, join: 6, leave: 1, add: 2, remove: 0.5 })
    if (kind === 'join') return { userGrantRole: { user, role } }
    if (kind === 'leave') return { userRevokeRole: { name: user, role } }
    if (kind === 'add') return { roleAdd: { name: role } }
    if (kind === 'remove') return { roleDelete: { role } }
    if (kind === 'revoke' && this.#granted.length > 0) {
      const { role, perm } = random.pick(this.#granted)
      return { roleRevokePermission: { role, key: perm.key, rangeEnd: perm.rangeEnd } }
    }
    const key = random.pick(DEFAULT_KEYS)
    const end = random.pick(['', '\0', ...DEFAULT_KEYS.filter((other) => other > key)])
    const permType = random.pick([Type.READ, Type.WRITE, Type.READWRITE])
    const perm = { permType, key: bytesOf(key), rangeEnd: bytesOf(end) }
    this.#granted.push({ role, perm })
    return { roleGrantPermission: { name: role, perm } }
  }

  /** Compares without `expect`, which would take most of the time. */
  #compare(request: object, subject: string, actual: unknown, expected: unknown): void {
    const [got, wanted] = [JSON.stringify(actual), JSON.stringify(expected)]
    if (got === wanted) return
    const where = `seed ${this.#random.seed}, ${describeValue(request)}`
    throw new Error(`${where}: ${subject} is ${got}, should be ${wanted}`)
  }
}

/**
 * A range that does not end after its start touches nothing. As in etcd, it still needs permission
 * for all keys from the last one before its end to its start.
 */
function listKeysAroundEmptyRanges(effects: readonly Effect[], access: Access): string[] {
  return effects.flatMap((effect) => {
    if (effect.access !== access || !('keys' in effect)) return []
    const { from, to } = effect.keys
    if (to === undefined || from < to) return []
    return PROBE_KEYS.slice(PROBE_KEYS.indexOf(to) - 1, PROBE_KEYS.indexOf(from) + 1)
  })
}
