/**
 * The stored facts about a service, under `<prefix>/once/<service>/@service/`.
 *
 *     address/<name>    an instance has registered under this name, and not withdrawn it
 *     closed            `true` if the last instance has closed in order, and otherwise `false`
 *     instance/<id>     a running instance, on its lease
 *
 * The last instance that closes in order deletes `closed` if there is no address, which leaves no
 * record. One of 0.7 keeps it.
 *
 * The role of a service covers that folder in every version, and no name of `once` contains `@`.
 */

import type { KeyValue } from '../../client/index.js'

/** The value of a running instance. */
export interface InstanceRecord {
  /** Empty if it was not given. */
  readonly version: string
  /** Those of `cron`, `leaders`, `shards` and `queues` that it has used. */
  readonly recipes: readonly string[]
}

/** The keys of one service. */
export class ServiceKeys {
  readonly folder: string
  readonly addresses: string
  readonly closed: string
  readonly instances: string

  /** @param scope `<prefix>/once/<service>`. */
  constructor(scope: string) {
    this.folder = `${scope}/@service/`
    this.addresses = `${this.folder}address/`
    this.closed = `${this.folder}closed`
    this.instances = `${this.folder}instance/`
  }
}

/** Leaves out what this version does not understand. */
export function parseInstanceRecord(kv: KeyValue): InstanceRecord {
  try {
    const { version, recipes } = JSON.parse(kv.text())
    return { version: String(version ?? ''), recipes: recipes.map(String) }
  } catch {
    return { version: '', recipes: [] }
  }
}
