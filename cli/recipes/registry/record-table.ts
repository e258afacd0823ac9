/**
 * The records that the store should have, and those that may differ from it.
 *
 * A record is named `conclave-<hash of the registry's prefix>-<hash of the instance's id>`. That
 * name is what marks a key as the exporter's own.
 */

import type { Instance } from '../../../recipes/internal.js'
import type { StoreFormat } from './formats.js'
import { hashName } from './names.js'
import type { InstanceState, RegistryView, ViewListener } from './registry-view.js'

/** A record to compare with the store. */
export interface DueRecord {
  readonly keys: readonly string[]
  /** The values in the order of the keys. A key without a value should not exist. */
  readonly values: readonly string[] | undefined
  /** Set for a placeholder. If its key has another value, it belongs to another writer. */
  readonly ownValue?: string
}

/** What the table knows about one label. Records are identified by their key without a suffix. */
class LabelRecords {
  /** The instances that are up, and that the program can use. */
  readonly instances = new Map<string, Instance>()
  /** Those of them with weight 0. */
  readonly standbys = new Set<string>()
  /** Other writers' keys that records would hide or break. */
  readonly conflicts = new Set<string>()
  /** Other writers' keys that differ from the placeholder only in case, and so replace it. */
  readonly overrides = new Set<string>()
  /** Records of an earlier exporter that stay while the label is in doubt. */
  readonly kept = new Set<string>()
  /** How many instances have each weight above 0. */
  readonly #weightCounts = new Map<number, number>()

  get isWeighted(): boolean {
    return this.#weightCounts.size > 1
  }

  get hasOnlyStandbys(): boolean {
    return this.standbys.size === this.instances.size
  }

  get isEmpty(): boolean {
    return this.instances.size + this.conflicts.size + this.overrides.size + this.kept.size === 0
  }

  setInstance(record: string, instance: Instance | undefined): void {
    this.#countWeight(this.instances.get(record), -1)
    this.#countWeight(instance, 1)
    if (instance === undefined) this.instances.delete(record)
    else this.instances.set(record, instance)
    if (instance?.weight === 0) this.standbys.add(record)
    else this.standbys.delete(record)
  }

  findValues(record: string, format: StoreFormat): readonly string[] | undefined {
    const isUnused = this.standbys.has(record) && !this.hasOnlyStandbys
    const instance = isUnused || this.conflicts.size > 0 ? undefined : this.instances.get(record)
    return instance && format.toValues(instance, this.isWeighted)
  }

  #countWeight(instance: Instance | undefined, change: number): void {
    if (instance === undefined || instance.weight === 0) return
    const count = (this.#weightCounts.get(instance.weight) ?? 0) + change
    if (count === 0) this.#weightCounts.delete(instance.weight)
    else this.#weightCounts.set(instance.weight, count)
  }
}

const ID_HASH_LENGTH = 16

/** Combines the changes of the registry and of the format's keys. */
export class RecordTable implements ViewListener {
  readonly #view: RegistryView
  readonly #format: StoreFormat
  readonly #onDue: () => void
  readonly #namePrefix: string
  /** Matches what follows the format's prefix in an own key: the label, and the rest of the record. */
  readonly #ownPath: RegExp
  readonly #labels = new Map<string, LabelRecords>()
  /** The label of each record that may differ from the store. */
  readonly #due = new Map<string, string>()

  /** @param onDue called when {@link takeDue} has something to return. */
  constructor(view: RegistryView, format: StoreFormat, onDue: () => void) {
    this.#view = view
    this.#format = format
    this.#onDue = onDue
    this.#namePrefix = `${format.infix}conclave-${hashName(view.prefix, 6)}-`
    const name = `${this.#namePrefix}[\\da-f]{${ID_HASH_LENGTH}}`
    this.#ownPath = new RegExp(`^([a-z\\d-]+)(${name})(?:${format.suffixes.join('|')})$`)
  }

  onInstance({ label, instance, isUp }: InstanceState): void {
    const { prefix, program, toValues } = this.#format
    const record = `${prefix}${label}${this.#namePrefix}${hashName(instance.id, ID_HASH_LENGTH)}`
    const isUsable = toValues(instance, false) !== undefined
    const exported = isUp && isUsable ? instance : undefined
    if (isUsable) this.#markPlaceholderDue(label)
    this.#change(label, (records) => {
      if (exported !== undefined && records.instances.size === 0) {
        if (label !== instance.name)
          this.#warn(`The service '${instance.name}' has the name '${label}' in ${program}.`)
        this.#warnOfConflict(label, records)
      }
      const { hasOnlyStandbys: hadOnlyStandbys, isWeighted: wasWeighted } = records
      records.setInstance(record, exported)
      this.#markDue(label, [record, ...records.kept])
      records.kept.clear()
      if (records.hasOnlyStandbys !== hadOnlyStandbys) this.#markDue(label, records.standbys)
      if (records.isWeighted !== wasWeighted) this.#markDue(label, records.instances.keys())
    })
  }

  onDoubtEnded(): void {
    for (const label of this.#labels.keys())
      this.#change(label, ({ kept }) => {
        this.#markDue(label, kept)
        kept.clear()
      })
  }

  /** Notes that a key under the format's prefix has been found, changed or deleted. */
  onStoredKey(key: string, exists: boolean): void {
    const { prefix, findConflict } = this.#format
    const path = key.slice(prefix.length)
    const [, label, rest] = this.#ownPath.exec(path) ?? []
    // Exporters of 0.3 have left records without a placeholder.
    if (label !== undefined && exists) this.#markPlaceholderDue(label)
    this.#notePlaceholder(path, exists)
    if (label === undefined) this.#noteOtherKey(findConflict(path), key, exists)
    else if (!this.#view.isInDoubt(label)) this.#markDue(label, [prefix + label + rest])
    else this.#change(label, ({ kept }) => kept.add(prefix + label + rest))
  }

  /** Removes and returns up to `count` records that may differ from the store. */
  takeDue(count: number): DueRecord[] {
    const taken: DueRecord[] = []
    for (const [record, label] of this.#due) {
      if (taken.length === count) break
      this.#due.delete(record)
      taken.push(this.#toDueRecord(record, this.#labels.get(label)))
    }
    return taken
  }

  #toDueRecord(record: string, records: LabelRecords | undefined): DueRecord {
    const { suffixes, placeholder } = this.#format
    if (placeholder === undefined || !record.endsWith(placeholder.suffix))
      return {
        keys: suffixes.map((one) => record + one),
        values: records?.findValues(record, this.#format),
      }
    const isUnwanted = records !== undefined && records.conflicts.size + records.overrides.size > 0
    const ownValue = placeholder.value
    return { keys: [record], values: isUnwanted ? undefined : [ownValue], ownValue }
  }

  /** A deleted placeholder returns only while the service has records. */
  #notePlaceholder(path: string, exists: boolean): void {
    const suffix = this.#format.placeholder?.suffix
    const label = path.split('/', 1)[0]!.toLowerCase()
    if (suffix === undefined || path.toLowerCase() !== label + suffix.toLowerCase()) return
    this.#change(label, ({ overrides, conflicts, instances }) => {
      if (exists && path !== label + suffix) overrides.add(path)
      else overrides.delete(path)
      if (overrides.size + conflicts.size + instances.size > 0) this.#markPlaceholderDue(label)
    })
  }

  #markPlaceholderDue(label: string): void {
    const { prefix, placeholder } = this.#format
    if (placeholder !== undefined) this.#markDue(label, [prefix + label + placeholder.suffix])
  }

  #noteOtherKey(label: string | undefined, key: string, exists: boolean): void {
    if (label === undefined) return
    this.#change(label, (records) => {
      const hadConflict = records.conflicts.size > 0
      if (exists) records.conflicts.add(key)
      else records.conflicts.delete(key)
      if (exists || records.instances.size > 0) this.#markPlaceholderDue(label)
      if (hadConflict === records.conflicts.size > 0 || records.instances.size === 0) return
      this.#warnOfConflict(label, records)
      this.#markDue(label, records.instances.keys())
    })
  }

  #change(label: string, change: (records: LabelRecords) => void): void {
    const records = this.#labels.get(label) ?? new LabelRecords()
    change(records)
    if (records.isEmpty) this.#labels.delete(label)
    else this.#labels.set(label, records)
  }

  #markDue(label: string, records: Iterable<string>): void {
    for (const record of records) this.#due.set(record, label)
    this.#onDue()
  }

  #warnOfConflict(label: string, { conflicts: [key] }: LabelRecords): void {
    if (key !== undefined)
      this.#warn(
        `Skipped the service '${label}' for ${this.#format.program}: the key '${key}' already defines that name. Delete the key, or rename the service.`,
      )
  }

  #warn(message: string): void {
    this.#view.client.log?.warn(message)
  }
}
