/** Fixture: backups of random states, and a simulated machine to restore them on. */

import { nodeClock } from '../../../client/host/clock-node.js'
import { silentLog } from '../../../client/host/log.js'
import type { Init } from '../../../client/wire/codec.js'
import type { Command } from '../../../client/wire/generated/command.js'
import { streamBackup } from '../../../server/backup/backup-stream.js'
import {
  type RestoredMember,
  type RestoreOptions,
  restoreBackup,
} from '../../../server/backup/restore.js'
import { type MemberOptions, resolveConfig } from '../../../server/config/config.js'
import { DEFAULT_TUNING } from '../../../server/config/tuning.js'
import type { DatabaseReader, Databases } from '../../../server/host/database/database.js'
import { MemoryDatabases } from '../../../server/host/database/memory.js'
import type { Host } from '../../../server/host/host.js'
import { InProcessNetwork } from '../../../server/host/network/network-inprocess.js'
import { boot } from '../../../server/member/boot.js'
import type { StateMachine } from '../../../server/state/machine.js'
import { fastPasswords } from '../../../testing/fast-passwords.js'
import { writeAll } from '../bytes/damage.js'
import { FaultDisk } from '../disk/fault-disk.js'
import { generateCalls } from '../model/generate.js'
import { SeededRandom } from '../random.js'
import { MachineBed } from './machine-bed.js'

/** Where {@link RestoreBed} keeps the backup. */
export const BACKUP_PATH = '/backup.db'

/** Generates writes, compactions, leases, and changes to users and roles. */
export function generateCommands(seed: number, count: number): Init<Command>[] {
  const random = new SeededRandom(seed)
  const options = { weights: { range: 0 }, invalid: 0, leases: [1n, 2n, -3n, 2n ** 62n] }
  return generateCalls(seed, count, options).flatMap(({ kind, request }): Init<Command>[] => {
    const [name, role] = [random.pick(['root', 'zoë', '😀']), random.pick(['root', 'ｒ'])]
    const hashedPassword = Buffer.from(random.bytes(6)).toString('base64')
    const auth = random.pick<Init<Command>['auth']>([
      { userAdd: { name, hashedPassword, options: { noPassword: random.chance(0.3) } } },
      { userGrantRole: { user: name, role } },
      { roleAdd: { name: role } },
      { roleGrantPermission: { name: role, perm: { permType: 1, key: random.bytes(2) } } },
      random.chance(0.2) ? { userDelete: { name } } : { enable: {} },
    ])
    return [
      { [kind]: request, isInternal: true },
      { auth, isInternal: true },
    ]
  })
}

/** Creates a state machine that has applied random commands. */
export async function createRandomState(seed: number, count: number): Promise<MachineBed> {
  const bed = await MachineBed.founded(1)
  for (const command of generateCommands(seed, count)) bed.apply(command)
  await bed.machine.store.compactionDone
  return bed
}

/** Returns the bytes of a backup. */
export async function takeBackup(view: DatabaseReader): Promise<Buffer> {
  const blobs = []
  for await (const { blob } of streamBackup(view, async () => {})) blobs.push(blob)
  return Buffer.concat(blobs)
}

/** Describes the state that a restore must keep. */
export async function describeData({ store, lessor, auth }: StateMachine): Promise<string> {
  const history = store.history(Math.max(1, store.compactRevision + 1), Number.POSITIVE_INFINITY)
  const data = {
    hash: await store.hash(0),
    keys: store.keyCount,
    history: history.changes.map(({ revision, events }) => [revision, [...events].length]),
    leases: [...lessor.records()].map(({ ID, ttlSeconds }) => [ID, ttlSeconds, lessor.keys(ID)]),
    auth: [auth.isEnabled, auth.revision, auth.roles()],
    users: auth.users().map((user) => ({ ...user, revision: 0 })),
  }
  return JSON.stringify(data, function (key, value) {
    if (ArrayBuffer.isView(this[key])) return (this[key] as Uint8Array).join()
    return typeof value === 'bigint' ? `${value}` : value
  })
}

/** A machine with the data directory `/data`. */
export class RestoreBed {
  constructor(
    readonly disk: FaultDisk = new FaultDisk(),
    public databases: Databases = new MemoryDatabases(),
    readonly options: MemberOptions = {},
  ) {}

  /** Writes a backup to the disk and restores it. */
  async restore(
    backup: Uint8Array,
    options: Partial<RestoreOptions> = {},
  ): Promise<RestoredMember> {
    await writeAll(this.disk.mount(), BACKUP_PATH, backup)
    return restoreBackup(this.#createHost(), this.#config, { source: BACKUP_PATH, ...options })
  }

  /** Opens the directory as a starting member does, and passes its state to `use`. */
  async withMachine<T>(use: (machine: StateMachine) => T | Promise<T>): Promise<T> {
    const tuning = { ...DEFAULT_TUNING, walReserveBytes: 0 }
    const { state, wal, directory } = await boot(this.#createHost(), this.#config, tuning)
    try {
      await state.machine.store.compactionDone
      return await use(state.machine)
    } finally {
      for (const part of [state, wal, directory]) await part.close()
    }
  }

  get #config() {
    return resolveConfig({ ...this.options, dataDir: '/data' })
  }

  #createHost(): Host {
    const network = new InProcessNetwork(nodeClock)
    return {
      clock: nodeClock,
      random: new SeededRandom(1),
      disk: this.disk.mount(),
      databases: this.databases,
      transport: network,
      listener: network,
      log: silentLog,
      passwords: fastPasswords,
      exit: () => {},
    }
  }
}
