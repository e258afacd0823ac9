/** Keeps the instances that are up in a file for Prometheus's `file_sd_configs`, one on each line. */

import { readFile } from 'node:fs/promises'
import { applyJitter, messageOf, readProperty, sleep } from '../../../client/internal.js'
import { hostPort, type Instance } from '../../../recipes/internal.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { replaceFile } from '../../core/replace-file.js'
import { keepRunning, visitInSlices, WakeUp } from './background.js'
import { toLabel } from './names.js'
import type { InstanceState, RegistryView, ViewListener } from './registry-view.js'

/** Longest pause after a write, in milliseconds. Changes in that time share the next write. */
const PAUSE_MS = 1_000
const PART_LINES = 500
/** Matches a line that the exporter wrote: the target group, and its service as a JSON string. */
const OWN_LINE = /^(\{"labels":\{"service":("(?:[^"\\]|\\.)*"),"__meta_conclave_id":.*\}),?$/s

/** The export to one file. */
export class PrometheusExport implements ViewListener {
  readonly #view: RegistryView
  readonly #path: string
  readonly #changed = new WakeUp()
  /** The line of each instance that is up, by `<service>/<id>`. */
  readonly #lines = new Map<string, string>()

  /** @throws {CliError} if Prometheus would not read a file of that name. */
  constructor(view: RegistryView, path: string) {
    if (!path.endsWith('.json')) throw badArguments(`--prometheus must end in .json, not '${path}'`)
    this.#view = view
    this.#path = path
  }

  onInstance({ instance, isUp }: InstanceState): void {
    const key = `${instance.name}/${instance.id}`
    if (isUp) this.#lines.set(key, formatTargetGroup(instance))
    else this.#lines.delete(key)
    this.#changed.wake()
  }

  onDoubtEnded(): void {
    this.#changed.wake()
  }

  /**
   * Exports until the signal aborts, and leaves the file.
   *
   * @throws {CliError} if the file cannot be written at the start, or has other contents.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { client } = this.#view
    await this.#view.subscribe(this, signal)
    await keepRunning(client, signal, {
      label: 'The export for Prometheus',
      run: async (onWorking) => {
        for (let isFirst = true; ; isFirst = false) {
          await this.#write(signal)
          onWorking()
          if (isFirst) client.log?.info(`Exporting for Prometheus to '${this.#path}'.`)
          await this.#pause(signal)
          await this.#changed.wait(signal)
        }
      },
      explain: (error) => {
        if (error instanceof CliError) return error
        if (readProperty(error, 'syscall') === undefined) return undefined
        const message = `could not write '${this.#path}': ${messageOf(error)}. Choose a file in a folder that this user may write to`
        return new CliError(ExitCode.ERROR, message)
      },
    })
  }

  async #write(signal: AbortSignal): Promise<void> {
    // An exporter that cannot reach the cluster must not keep interrupting one that can.
    await this.#view.catchUp(signal)
    while (!(await replaceFile(this.#path, () => this.#computeContents(signal))))
      await this.#pause(signal)
  }

  /** The jitter keeps two exporters from interrupting each other again. */
  #pause(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#view.client
    return sleep(clock, applyJitter(PAUSE_MS, 'half', random), signal)
  }

  /** Returns undefined if the file is up to date. */
  async #computeContents(signal: AbortSignal): Promise<Iterable<string> | undefined> {
    const view = this.#view
    const stored = await this.#readLines()
    await view.catchUp(signal)
    const lines = [...this.#lines.values()]
    let isChanged = stored === undefined
    await visitInSlices(view.client, lines, (line) => {
      if (!stored?.delete(line)) isChanged = true
    })
    await visitInSlices(view.client, stored ?? [], ([line, service]) => {
      if (view.isInDoubt(toLabel(JSON.parse(service)))) lines.push(line)
      else isChanged = true
    })
    return isChanged ? toParts(lines) : undefined
  }

  /** Returns the target groups in the file, with their services. Undefined if there is no list. */
  async #readLines(): Promise<Map<string, string> | undefined> {
    const text = await readFile(this.#path, 'utf8').catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? '' : Promise.reject(error),
    )
    if (text.trim() === '') return undefined
    const groups = new Map<string, string>()
    await visitInSlices(this.#view.client, text.split('\n'), (line) => {
      const [, group, service] = OWN_LINE.exec(line) ?? []
      if (group !== undefined) groups.set(group, service!)
      else if (!/^[[\]\s]*$/.test(line))
        throw new CliError(
          ExitCode.ERROR,
          `'${this.#path}' has contents that the exporter did not write. Choose another file`,
        )
    })
    return groups
  }
}

/** Metadata goes into `__meta_` labels, so that an instance cannot pose as another job or service. */
function formatTargetGroup(instance: Instance): string {
  const { name, id, version, protocol, metadata } = instance
  const entries = Object.entries(metadata).map(([key, value]) => [
    `__meta_conclave_metadata_${key.replace(/\W/g, '_')}`,
    value,
  ])
  const labels = {
    service: name,
    __meta_conclave_id: id,
    __meta_conclave_version: version,
    __meta_conclave_protocol: protocol,
    ...(protocol.toLowerCase() === 'https' && { __scheme__: 'https' }),
    ...Object.fromEntries(entries),
  }
  return JSON.stringify({ labels, targets: [hostPort(instance)] })
}

function* toParts(lines: readonly string[]): Iterable<string> {
  yield '['
  for (let at = 0; at < lines.length; at += PART_LINES)
    yield `${at === 0 ? '' : ','}\n${lines.slice(at, at + PART_LINES).join(',\n')}`
  yield '\n]\n'
}
