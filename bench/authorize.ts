/**
 * `npm run bench -- authorize`: measures the CPU time that a member needs to authorize a put when it
 * applies it: deriving the effects, and checking them. The look-up of the token is not included.
 */

import { Command } from '../client/wire/generated/command.js'
import { runAtOnce } from '../server/mvcc/steps.js'
import { authorizeWrite, toCaller } from '../server/state/auth/authorize.js'
import { commandEffects } from '../server/state/auth/effects.js'
import { parseFlags, printUsage, wholeNumber, wholeNumbers } from '../test/support/command-line.js'
import { SeededRandom } from '../test/support/random.js'
import { AuthBed } from '../test/support/state/auth-bed.js'
import { MachineBed } from '../test/support/state/machine-bed.js'
import { markdown, median } from './report.js'

const USAGE = `npm run bench -- authorize [options]

  --permissions LIST   numbers of prefixes that the user may write (1,100,10000)
  --puts N             number of puts in each round (200000)`

const FLAGS = {
  permissions: { type: 'string', default: '1,100,10000' },
  puts: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const PUTS = 200_000
const ROUNDS = 7
/** Number of different keys. All of them are attached to the lease. */
const KEYS = 1_000
const PERMISSIONS_PER_ROLE = 100
const USER = 'app'
const LEASE = 1n

const HEADER = ['permissions', 'put µs', 'put with a lease µs', 'first put after a change µs']

/** Runs the benchmark. @throws UsageError */
export async function benchAuthorize(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const puts = wholeNumber('puts', values.puts, PUTS, 1)
  const lines: string[][] = []
  for (const permissions of wholeNumbers('permissions', values.permissions)) {
    const auth = await createUser(permissions)
    const random = new SeededRandom(1)
    const keys = Array.from({ length: KEYS }, (_, i) =>
      Buffer.from(`/services/${random.int(permissions)}/instance-${i}`),
    )
    auth.bed.ok({ leaseGrant: { ID: LEASE, TTL: 60 }, ...auth.as(USER) })
    for (const key of keys) auth.bed.ok({ put: { key, lease: LEASE }, ...auth.as(USER) })
    const micros = [
      medianOfRounds(() => measurePutMicros(auth, keys, 0n, puts)),
      medianOfRounds(() => measurePutMicros(auth, keys, LEASE, puts)),
      medianOfRounds((round) => {
        auth.grant(USER, 'write', `/other/${round}`)
        return measurePutMicros(auth, keys, 0n, 1)
      }),
    ]
    lines.push([String(permissions), ...micros.map((value) => value.toFixed(2))])
    auth.bed.machine.close()
  }
  process.stdout.write(markdown(HEADER, lines))
}

/** Creates a state machine with a user whose permissions cannot be merged. */
async function createUser(permissions: number): Promise<AuthBed> {
  const auth = new AuthBed(await MachineBed.open())
  auth.enable()
  auth.addUser(USER)
  for (let i = 0; i < permissions; i++) {
    const role = `role-${Math.floor(i / PERMISSIONS_PER_ROLE)}`
    if (i % PERMISSIONS_PER_ROLE === 0) {
      auth.change({ roleAdd: { name: role } })
      auth.change({ userGrantRole: { user: USER, role } })
    }
    auth.grant(role, 'readwrite', `/services/${i}/`, `/services/${i}0`)
  }
  return auth
}

/** Returns the mean CPU time in microseconds. @throws if a put is denied. */
function measurePutMicros(auth: AuthBed, keys: Buffer[], lease: bigint, puts: number): number {
  const commands = keys.map((key) => Command.create({ put: { key, lease }, ...auth.as(USER) }))
  const before = process.cpuUsage()
  for (let i = 0; i < puts; i++) {
    const command = commands[i % commands.length]!
    runAtOnce(authorizeWrite(auth.bed.machine, toCaller(command), commandEffects(command)))
  }
  const { user, system } = process.cpuUsage(before)
  return (user + system) / puts
}

function medianOfRounds(measure: (round: number) => number): number {
  return median(Array.from({ length: ROUNDS }, (_, round) => measure(round)))
}
