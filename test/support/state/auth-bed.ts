/** Fixture: users, roles and permissions on a state machine. */

import type { Init } from '../../../client/wire/codec.js'
import type { EtcdErrorName } from '../../../client/wire/etcd-errors.js'
import { Type } from '../../../client/wire/generated/auth.js'
import type { AuthCommand, Command } from '../../../client/wire/generated/command.js'
import type { AppliedEntry } from '../../../server/state/applied.js'
import { bytesOf } from '../model/requests.js'
import type { MachineBed } from './machine-bed.js'

/** Access to `[key, end)`; by default, to the key alone. */
export type Grant = readonly [access: 'read' | 'write' | 'readwrite', key: string, end?: string]

const TYPES = { read: Type.READ, write: Type.WRITE, readwrite: Type.READWRITE } as const

/** Manages the users of a state machine. */
export class AuthBed {
  constructor(readonly bed: MachineBed) {}

  /** Applies a change as the user root. */
  change(auth: Init<AuthCommand>): void {
    this.bed.ok({ auth, ...this.as('root') })
  }

  /** Applies a change that must be rejected, and returns the name of the error. */
  rejected(auth: Init<AuthCommand>): EtcdErrorName | undefined {
    return this.bed.rejected({ auth, ...this.as('root') })
  }

  /** Adds a user that has one role with these permissions. */
  addUser(name: string, ...grants: Grant[]): void {
    this.change({ userAdd: { name, hashedPassword: 'aGFzaA==' } })
    this.change({ roleAdd: { name } })
    this.change({ userGrantRole: { user: name, role: name } })
    for (const grant of grants) this.grant(name, ...grant)
  }

  /** Grants a permission to a role. */
  grant(role: string, ...[access, key, end = '']: Grant): void {
    const perm = { permType: TYPES[access], key: bytesOf(key), rangeEnd: bytesOf(end) }
    this.change({ roleGrantPermission: { name: role, perm } })
  }

  /** Adds the user root, and enables authentication. */
  enable(): void {
    this.addUser('root')
    this.change({ enable: {} })
  }

  /** The fields of a command that name its user, with a token that is still valid. */
  as(username: string): Pick<Command, 'username' | 'authRevision'> {
    return { username, authRevision: this.bed.machine.auth.revision }
  }

  /** Applies a command for a user. Returns `ok` or the text of the error. */
  apply(username: string, command: Init<Command>): string {
    return describeResult(this.bed.apply({ ...command, ...this.as(username) }))
  }
}

/** Returns `ok` or the text of the error. */
export function describeResult({ result }: AppliedEntry): string {
  return result.ok ? 'ok' : result.error.details
}
