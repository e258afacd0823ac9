/**
 * Runs the same commands on two clusters, which must give the same results.
 *
 * Revisions are relative to the store's revision at the start of a test: `@+2` in a command is the
 * second revision after that one, and revisions in outputs are converted to the same form.
 */

import { expect } from '@jest/globals'
import {
  type CommandResult,
  normalizeOutput,
  RunningCommand,
  type RunOptions,
  type Tool,
} from '../support/tools/command-run.js'
import { conclave, runQuickly } from '../support/tools/own-command.js'

/** A cluster and the tool that talks to it. */
export interface ComparedCluster {
  readonly tool: Tool
  /** `http://host:port` of each member. */
  readonly urls: readonly string[]
}

/**
 * Time that a watch has to print its marker before the marker is written again, in milliseconds.
 */
const MARKER_INTERVAL_MS = 200

/** Runs commands on one cluster, or on two, of which the second is the reference. */
export class ComparedClusters {
  readonly all: readonly ComparedCluster[]
  readonly #baseRevisions: number[]

  constructor(sides: readonly ComparedCluster[]) {
    this.all = sides
    this.#baseRevisions = sides.map(() => 0)
  }

  /** The base revision of a cluster. */
  getBaseRevision(side: ComparedCluster): number {
    return this.#baseRevisions[this.all.indexOf(side)]!
  }

  /** Deletes every key, and takes the revision of each store as its base. */
  async reset(): Promise<void> {
    for (const [i, { urls }] of this.all.entries()) {
      const side = { tool: conclave, urls }
      await this.#run(side, ['del', '', '--prefix'])
      const { stdout, stderr } = await this.#run(side, ['get', 'no-such-key', '-w', 'json'])
      const revision = /"revision":(\d+)/.exec(stdout)?.[1]
      if (revision === undefined) throw new Error(`no revision: ${stdout}${stderr}`)
      this.#baseRevisions[i] = Number(revision)
    }
  }

  /** Runs a command on every cluster. Resolves with all results. */
  runOnEach(args: string | readonly string[], options: RunOptions = {}): Promise<CommandResult[]> {
    const words = typeof args === 'string' ? args.split(' ') : args
    return Promise.all(
      this.all.map(async (side, i) => {
        const ended = await this.#run(side, this.#fillInRevisions(words, i), options)
        return this.#toRelativeResult(ended, i)
      }),
    )
  }

  /** Same as {@link runOnEach}, but all results must be equal. Resolves with the first. */
  async runAndCompare(
    args: string | readonly string[],
    options: RunOptions = {},
  ): Promise<CommandResult> {
    const [ours, theirs] = await this.runOnEach(args, options)
    if (theirs !== undefined) expect(ours).toEqual(theirs)
    return ours!
  }

  /**
   * Same as {@link runAndCompare}, for a command that must succeed. Resolves with its standard
   * output.
   */
  async readOutput(args: string | readonly string[], options: RunOptions = {}): Promise<string> {
    const { stdout, stderr, code } = await this.runAndCompare(args, options)
    expect({ stderr, code }).toEqual({ stderr: '', code: 0 })
    return stdout
  }

  /**
   * Same as {@link readOutput}, for lists of members, which are in the order of their random ids.
   * Resolves with sorted lines.
   */
  async readSortedLines(args: string): Promise<string[]> {
    const results = []
    for (const side of this.all) {
      const { stdout, stderr, code } = await this.#run(side, args.split(' '))
      expect(code).toBe(0)
      results.push(
        normalizeOutput(stdout + stderr)
          .trim()
          .split('\n')
          .sort(),
      )
    }
    if (results[1] !== undefined) expect(results[0]).toEqual(results[1])
    return results[0]!
  }

  /**
   * Runs a command, and then other commands in which `$` stands for the id that the first one
   * printed.
   */
  async withId(first: string, pattern: RegExp, then: readonly string[]): Promise<string[]> {
    const results = []
    for (const [i, side] of this.all.entries()) {
      const made = await this.#run(side, first.split(' '))
      const id = pattern.exec(made.stdout)?.[1]
      if (id === undefined) throw new Error(`no id in '${made.stdout}${made.stderr}'`)
      const texts = [normalizeOutput(made.stdout)]
      for (const command of then) {
        const next = await this.#run(side, command.replace('$', id).split(' '))
        const text = toRelativeRevisions(
          normalizeOutput(next.stdout + next.stderr),
          this.#baseRevisions[i]!,
        )
        texts.push(text + (next.code === 0 ? '' : `${next.code}`))
      }
      results.push(texts)
    }
    if (results[1] !== undefined) expect(results[0]).toEqual(results[1])
    return results[0]!
  }

  /**
   * Follows a command that keeps running, such as a watch, while `act` runs.
   *
   * @param args the command.
   * @param marker a watched key, which is written until the watch is open.
   * @param lines how many lines to wait for after that.
   * @param stdin lines to write to an interactive command.
   */
  async follow(
    args: string | readonly string[],
    marker: string,
    lines: number,
    act: () => Promise<unknown>,
    stdin: readonly string[] = [],
  ): Promise<string> {
    const words = typeof args === 'string' ? args.split(' ') : args
    const running = this.all.map((side, i) => this.start(side, this.#fillInRevisions(words, i)))
    try {
      const skipped: number[] = []
      for (const [i, one] of running.entries()) {
        for (const line of stdin) one.write(`${line}\n`)
        skipped.push(await this.#waitUntilOpen(one, this.all[i]!, marker))
      }
      await act()
      const seen = await Promise.all(running.map((one, i) => one.waitForLines(skipped[i]! + lines)))
      const texts = seen.map((text, i) => text.split('\n').slice(skipped[i]).join('\n'))
      const shown = texts.map((text) =>
        toRelativeRevisions(normalizeOutput(text), findMarkerRevision(text)),
      )
      if (shown[1] !== undefined) expect(shown[0]).toBe(shown[1])
      return texts[0]!
    } finally {
      for (const one of running) one.signal('SIGINT')
      await Promise.all(running.map((one) => one.ended))
    }
  }

  /** Runs a command until it has printed this number of lines, then interrupts it. */
  async runUntilLines(args: string, lines: number): Promise<string> {
    const running = this.all.map((side, i) =>
      this.start(side, this.#fillInRevisions(args.split(' '), i)),
    )
    try {
      const texts = await Promise.all(running.map((one) => one.waitForLines(lines)))
      if (texts[1] !== undefined) expect(normalizeOutput(texts[0]!)).toBe(normalizeOutput(texts[1]))
      return texts[0]!
    } finally {
      for (const one of running) one.signal('SIGINT')
      await Promise.all(running.map((one) => one.ended))
    }
  }

  /** Starts a command on one cluster. */
  start(side: ComparedCluster, words: readonly string[], env?: NodeJS.ProcessEnv): RunningCommand {
    return new RunningCommand(side.tool, [endpointsFlag(side.urls), ...words], env)
  }

  /**
   * Writes the marker until the command has printed it. Resolves with the number of lines printed
   * up to then.
   */
  async #waitUntilOpen(
    one: RunningCommand,
    { urls }: ComparedCluster,
    marker: string,
  ): Promise<number> {
    const side = { tool: conclave, urls }
    const ended = one.ended.then(({ stderr }) => {
      throw new Error(`the command exited: ${stderr}`)
    })
    ended.catch(() => {})
    for (let i = 0; one.stdout === ''; i++) {
      await this.#run(side, ['put', marker, `${i}`])
      const pause = new Promise((done) => setTimeout(done, MARKER_INTERVAL_MS))
      await Promise.race([one.waitForLines(1), pause, ended])
    }
    const write = async (...words: string[]) => {
      const { stderr, code } = await this.#run(side, words)
      if (code !== 0) throw new Error(`${words.join(' ')}: ${stderr}`)
    }
    const putAndWait = async (value: string) => {
      await write('put', marker, value)
      const forms = [value, value.replace(/./g, (c) => `\\x${c.charCodeAt(0).toString(16)}`)]
      for (let count = 1; ; count++) {
        const lines = (await Promise.race([one.waitForLines(count), ended])).split('\n')
        const at = lines.findIndex((line) => forms.some((form) => line.includes(form)))
        if (at >= 0) return at + 1
      }
    }
    // Re-create the marker, so that its version does not depend on the number of attempts.
    await write('del', marker)
    // A server may send several events in one response, and `watch -- command` then prints them all
    // before it runs the command for each. Waiting here leaves the last event alone in its response.
    await putAndWait('caught-up')
    return putAndWait('from-here-on')
  }

  #run(
    side: ComparedCluster,
    words: readonly string[],
    options: RunOptions = {},
  ): Promise<CommandResult> {
    return runQuickly(side.tool, [endpointsFlag(side.urls), ...words], options)
  }

  #fillInRevisions(words: readonly string[], i: number): string[] {
    return words.map((word) =>
      word.replace(/@\+(\d+)/, (_, n) => `${this.#baseRevisions[i]! + Number(n)}`),
    )
  }

  #toRelativeResult({ stdout, stderr, code }: CommandResult, i: number): CommandResult {
    return {
      stdout: toRelativeRevisions(normalizeOutput(stdout), this.#baseRevisions[i]!),
      stderr: toRelativeRevisions(normalizeOutput(stderr), this.#baseRevisions[i]!),
      code,
    }
  }
}

/** The revision that created the marker, two before the first one in the output of `-w fields`. */
function findMarkerRevision(text: string): number {
  return Number(/^"Revision" : (\d+)/m.exec(text)?.[1] ?? 2) - 2
}

/** Makes revisions relative to the base. Lower revisions, such as 0, are not changed. */
function toRelativeRevisions(text: string, base: number): string {
  return text.replace(
    /("(?:create_|mod_|compact_)?revision":|evision" : |compacted revision |notify: |LOCK_REV=)(\d+)/g,
    (all, name, digits) => (Number(digits) < base ? all : `${name}@+${Number(digits) - base}`),
  )
}

/**
 * Returns the `--endpoints` flag for these members. The addresses have no scheme, because the Go
 * client up to 3.4 would send it in `:authority`, which HTTP/2 forbids.
 */
export function endpointsFlag(urls: readonly string[]): string {
  return `--endpoints=${urls.map((url) => url.replace('http://', '')).join(',')}`
}
