/** Runs a list of commands on two servers, and compares the output and exit code of each. */

import { expect } from '@jest/globals'
import { OUR_COMMAND, ProcessCluster } from '../../support/processes/process-cluster.js'
import { normalizeOutput, RunningCommand, run, type Tool } from '../../support/tools/command-run.js'
import { findTool } from '../../support/tools/find-tool.js'
import { runQuickly } from '../../support/tools/own-command.js'
import { endpointsFlag } from '../compared-clusters.js'

/** Returns etcdctl, or undefined if it is not installed. */
export function findEtcdctl(): Tool | undefined {
  const program = findTool('etcdctl', 'ETCDCTL_BIN')
  return program === undefined ? undefined : { program, first: [] }
}

/** Whether a program reports version 3.4 when it is run with the argument. */
export async function isVersion34(program: string, argument: string): Promise<boolean> {
  return /version: 3\.4\./i.test((await run({ program, first: [] }, [argument])).stdout)
}

/** Starts one member that hashes passwords quickly. */
export function startMember(server = OUR_COMMAND): Promise<ProcessCluster> {
  return ProcessCluster.start(1, { server, flags: ['--bcrypt-cost=4'] })
}

/**
 * A command line and a part of its result, which consists of stdout, stderr and `exit <code>`. In
 * the line, `""` is an empty word and `$lease` is the id of the last lease that was granted.
 */
export type Step = readonly [line: string, expected: string, options?: StepOptions]

interface StepOptions {
  readonly stdin?: string
  readonly env?: NodeJS.ProcessEnv
  /** Kills the command after it has printed this number of lines. */
  readonly lines?: number
  /** A part of the result with version 3.4, if that differs from 3.7. */
  readonly withEtcd34?: string
}

/** A tool and the server that it talks to. */
export class ToolOnCluster {
  #lease = ''

  constructor(
    readonly tool: Tool,
    readonly cluster: ProcessCluster,
  ) {}

  /** Runs a command line. Resolves with its result; see {@link Step}. */
  async run(line: string, { stdin = '', env, lines }: StepOptions = {}): Promise<string> {
    const words = line
      .split(' ')
      .map((word) => word.replace('""', '').replace('$lease', this.#lease))
    const args = [endpointsFlag(this.cluster.endpoints), ...words]
    const { stdout, stderr, code } = await (lines === undefined
      ? runQuickly(this.tool, args, { stdin, ...(env && { env }) })
      : this.#runUntilLines(args, lines, env))
    this.#lease = /^lease (\w+) granted/.exec(stdout)?.[1] ?? this.#lease
    // etcdctl runs stty to hide a password, even if its input is a pipe.
    const errors = stderr.replace(/^\S*stty: .*\n/gm, '')
    return normalizeOutput(`${stdout}${errors}exit ${code}`)
  }

  async #runUntilLines(args: readonly string[], lines: number, env?: NodeJS.ProcessEnv) {
    const command = new RunningCommand(this.tool, args, env)
    command.endInput()
    await command.waitForLines(lines)
    command.signal('SIGKILL')
    return command.ended
  }
}

/** Runs the steps on both sides, and fails with all steps whose result is wrong. */
export async function compareSteps(
  steps: readonly Step[],
  tested: ToolOnCluster,
  reference: ToolOnCluster,
  isReference34: boolean,
): Promise<void> {
  const failures = []
  for (const [line, expected, options] of steps) {
    const [ours, theirs] = await Promise.all([
      tested.run(line, options),
      reference.run(line, options),
    ])
    const withEtcd34 = isReference34 ? options?.withEtcd34 : undefined
    const agrees = withEtcd34 === undefined ? ours === theirs : theirs.includes(withEtcd34)
    if (!agrees || !ours.includes(expected)) failures.push({ line, expected, ours, theirs })
  }
  expect(failures).toEqual([])
}
