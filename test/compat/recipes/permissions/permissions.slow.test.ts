/**
 * Runs every recipe as a user with exactly the permissions that the manual lists, and again without
 * each one of them. No recipe gets a time limit, so one that retries silently fails its test.
 */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import type { Client } from '../../../../client/index.js'
import { Barrier, Coordinator, Mutex, stm } from '../../../../recipes/index.js'
import { subject } from '../../../support/client/subject.js'
import { addUser, enableAuth, ROOT, removeAuth } from '../../../support/client/users.js'
import { sampleCases } from '../../../support/depth.js'
import { expectFailure } from '../../../support/outcome.js'
import { DATA_SCENARIOS } from './data-scenarios.js'
import { type Grant, readDocumentedUses, resolveKeys } from './documented.js'
import { LOCK_SCENARIOS } from './lock-scenarios.js'
import { SERVICE_SCENARIOS } from './service-scenarios.js'

const SCENARIOS = { ...LOCK_SCENARIOS, ...DATA_SCENARIOS, ...SERVICE_SCENARIOS }
/** These uses try a marker key, a line for turns or the addresses of all services, and continue without it. */
const WITH_OPTIONAL_KEYS = new Set([
  'barrier: hold and release',
  'stm: change a key',
  'rate-limiter: acquire permits',
  'sequence: take numbers',
  'registry: find instances',
])
const uses = readDocumentedUses()

test('each documented use has a scenario, and each scenario is documented', () => {
  expect(uses.map(({ title }) => title).sort()).toEqual(Object.keys(SCENARIOS).sort())
})

function listDeniedMethods(client: Client): string[] {
  return Object.entries(client.metrics().calls)
    .filter(([, { failed }]) => 'permission-denied' in failed)
    .map(([method]) => method)
}

subject(
  'permissions of recipes',
  (server) => {
    beforeAll(() => enableAuth(server.client))
    afterAll(async () => {
      await using root = server.connect({ auth: ROOT })
      await removeAuth(root)
    }, 60_000)

    function connectAs(auth: typeof ROOT) {
      const warnings: string[] = []
      const warn = (...line: unknown[]) => void warnings.push(JSON.stringify(line))
      const log = { debug() {}, info() {}, warn, error: warn }
      return { user: server.connect({ auth, log }), warnings }
    }

    /** Runs a scenario. Returns the denied calls and the warnings of its background work. */
    async function run(title: string, grants: readonly Grant[]): Promise<string[]> {
      const [name, secondName] = [`${server.keyPrefix}first`, `${server.keyPrefix}second`]
      const permissions = grants.flatMap((grant) =>
        [name, secondName].map((one) => [grant.access, resolveKeys(grant, one)] as const),
      )
      const root = server.connect({ auth: ROOT })
      const { user, warnings } = connectAs(await addUser(root, name, permissions))
      await new Promise((resolve, fail) => {
        SCENARIOS[title]!({ user, root, name, secondName, fail }).then(resolve, fail)
      })
      return [...listDeniedMethods(user), ...warnings]
    }

    for (const { title, grants } of uses)
      describe(title, () => {
        test('works with the listed permissions', async () => {
          const problems = await run(title, grants)
          if (!WITH_OPTIONAL_KEYS.has(title)) expect(problems).toEqual([])
        })

        for (const missing of sampleCases(grants, 1))
          test(`fails without ${missing.access} on ${missing.pattern}`, async () => {
            const rest = grants.filter((grant) => grant !== missing)
            const error = await expectFailure(run(title, rest))
            // These go on writing their key in the background.
            const outcomeUnknown =
              /^(group-membership: join|partitioner: own|persistent-node: keep)/.test(title)
            expect(error).toMatchObject({ code: 'permission-denied', outcomeUnknown })
            expect(error.message).toMatch(
              new RegExp(`${missing.access} the [a-z ]+ "${server.keyPrefix}`),
            )
          })
      })

    /** Connects as a user who may read and write the keys of this test, and `more` prefixes. */
    async function connectWithPrefixes(...more: string[]) {
      const root = server.connect({ auth: ROOT })
      const all = [server.keyPrefix, ...more].map((prefix) => ['readwrite', { prefix }] as const)
      return { root, ...connectAs(await addUser(root, server.keyPrefix, all)) }
    }

    const markerUses: [string, (user: Client) => Promise<unknown>][] = [
      ['stm-marks/', (user) => stm(user, async (tx) => tx.put(`${server.keyPrefix}a`, 1))],
      ['conclave/marks/barrier/', (user) => new Barrier(user, `${server.keyPrefix}a`).hold()],
    ]
    describe.each(markerUses)('marker keys under %s', (prefix, write) => {
      const needsMarkers = server.kind.differences.includes('pipeline')

      test('are tried once without permission, with a warning if they are needed', async () => {
        const { user, warnings } = await connectWithPrefixes()
        for (let i = 0; i < 3; i++) await write(user)
        expect(user.metrics().calls['KV/Txn']?.failed).toEqual({ 'permission-denied': 1 })
        expect(warnings).toEqual(needsMarkers ? [expect.stringContaining(prefix)] : [])
      })

      test('are written with permission', async () => {
        const { user, root, warnings } = await connectWithPrefixes(prefix)
        await write(user)
        const { modRevision } = (await root.kv.get(`${server.keyPrefix}a`))!
        expect((await root.kv.getAll(prefix, { minModRevision: modRevision })).kvs).toHaveLength(1)
        expect(warnings).toEqual([])
      })
    })

    test('a markPrefix that the program has chosen is not optional', async () => {
      const { user } = await connectWithPrefixes()
      const writing = stm(user, async (tx) => tx.put(`${server.keyPrefix}a`, 1), {
        markPrefix: 'own',
      })
      expect((await expectFailure(writing)).message).toContain('write the key "own/')
    })

    test('a denied schedule() names the permission, each time', async () => {
      const { user } = await connectWithPrefixes()
      await using app = new Coordinator({ service: 'other', client: user })
      for (const name of ['first', 'second'])
        expect(await expectFailure(app.schedule(name, '@daily', () => {}))).toMatchObject({
          code: 'permission-denied',
          message: expect.stringContaining('conclave/cron/other/'),
        })
    })

    test('a denied lock does not affect the other locks of its session', async () => {
      const { user, warnings } = await connectWithPrefixes()
      const held = await new Mutex(user, `${server.keyPrefix}a`).acquire()
      for (let i = 0; i < 2; i++)
        expect((await expectFailure(new Mutex(user, 'other').acquire())).code).toBe(
          'permission-denied',
        )
      await held.release()
      expect(user.metrics().calls['KV/Txn']?.failed).toEqual({ 'permission-denied': 2 })
      expect(warnings).toEqual([])
    })
  },
  { flags: ['--bcrypt-cost=4'] },
)
