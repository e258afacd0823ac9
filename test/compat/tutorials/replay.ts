/** Runs the commands of a transcript against a member, and collects the outputs that differ. */

import {
  OUR_COMMAND,
  type ProcessMember,
  waitFor,
} from '../../support/processes/process-cluster.js'
import {
  type CommandResult,
  RunningCommand,
  run,
  type Tool,
} from '../../support/tools/command-run.js'
import { runInProcess } from '../../support/tools/own-command.js'
import { cleanOutput, matchesOutput, type Step, splitCommand } from './transcript.js'

/** The `conclave` command. Only background commands get their own process. */
export const CONCLAVE: Tool = { program: OUR_COMMAND.program, first: OUR_COMMAND.first.slice(0, 1) }

/** What a transcript runs with. */
export interface ReplaySetup {
  readonly member: ProcessMember
  readonly tool: Tool
  readonly api: '2' | '3'
  /** Path for the placeholder `<file>`. */
  readonly file: string
}

/** One run of a transcript. */
export class Replay {
  readonly #setup: ReplaySetup
  readonly #values: Record<string, string>
  readonly #background = new Map<Step, RunningCommand>()
  readonly #differences: string[] = []

  constructor(setup: ReplaySetup) {
    const { member, file } = setup
    this.#setup = setup
    this.#values = {
      client: new URL(member.endpoint).host,
      peer: new URL(member.peerUrl).host,
      name: member.name,
      file,
    }
  }

  /** Runs the steps. Returns a description of all differences, which is empty if there are none. */
  async run(steps: readonly Step[]): Promise<string> {
    try {
      for (const step of steps) await this.#runStep(step)
    } catch (error) {
      this.#differences.push(String(error))
    }
    for (const running of this.#background.values()) running.signal('SIGKILL')
    return this.#differences.join('\n')
  }

  async #runStep(step: Step): Promise<void> {
    const { tool, api, member } = this.#setup
    const args = splitCommand(step.command).map((word) => this.#fill(word))
    if (args[0] === 'wait') return this.#finishBackground()
    if (args[0] === 'await-watchers')
      return waitFor(
        `${args[1]} watchers`,
        async () => (await this.#countWatchers()) >= Number(args[1]),
      )
    const env: NodeJS.ProcessEnv = { ETCDCTL_API: api }
    if (!/<(client|peer)>/.test(step.command))
      args.unshift(`--endpoints=${api === '2' ? member.endpoint : this.#values['client']}`)
    if (step.isBackground) {
      const running = new RunningCommand(tool, args, env)
      running.write(step.stdin)
      this.#background.set(step, running)
    } else if (tool === CONCLAVE)
      this.#compare(step, await runInProcess(args, { stdin: step.stdin, env }))
    else this.#compare(step, await run(tool, args, { stdin: step.stdin, env }))
  }

  async #finishBackground(): Promise<void> {
    for (const [step, running] of this.#background) {
      const lines = step.expected.replace(/^Error: .*/ms, '').split('\n').length
      // After a timeout, the comparison below shows the missing lines.
      await waitFor(
        step.command,
        () => cleanOutput(running.stdout).split('\n').length >= lines,
      ).catch(() => {})
      if (step.stdin === '') running.signal('SIGKILL')
      else running.endInput()
      this.#compare(step, await running.ended)
    }
    this.#background.clear()
  }

  async #countWatchers(): Promise<number> {
    const { api, tool, member } = this.#setup
    const [path, pattern] =
      api === '2' && tool !== CONCLAVE
        ? ['/v2/stats/store', /"watchers":(\d+)/]
        : ['/metrics', /^etcd_debugging_mvcc_watcher_total (\d+)/m]
    const response = await fetch(member.endpoint + path)
    return Number(pattern.exec(await response.text())?.[1])
  }

  #compare(step: Step, { stdout, stderr, code }: CommandResult): void {
    if (step.command.startsWith('lease grant')) {
      const lease = stdout.split(' ')[1] ?? ''
      Object.assign(this.#values, { lease, 'short-lease': lease.slice(0, -1) })
    }
    let output = cleanOutput(stdout + stderr) + (code ? `[exit ${code}]\n` : '')
    if (step.isUnordered) output = output.split(/^/m).sort().join('')
    const expected = this.#fill(step.expected)
    if (!matchesOutput(output, expected))
      this.#differences.push(`$ ${step.command}\nexpected:\n${expected}received:\n${output}`)
  }

  #fill(template: string): string {
    return template.replace(/<([\w-]+)>/g, (all, name) => this.#values[name] ?? all)
  }
}
