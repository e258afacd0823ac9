/** Operates a cluster of processes with etcdctl. */

import { type ProcessMember, waitFor } from '../../support/processes/process-cluster.js'
import { type CommandResult, run, type Tool } from '../../support/tools/command-run.js'

/** Refusals after which etcd's documentation tells the operator to wait and retry. */
const NOT_YET = /unhealthy cluster|in sync with leader|not enough started members/

/** Runs etcdctl with the voters of a cluster as its endpoints. */
export class Operator {
  /** The running voters. */
  voters: ProcessMember[]
  readonly #etcdctl: Tool

  constructor(program: string, voters: readonly ProcessMember[]) {
    this.#etcdctl = { program, first: ['--dial-timeout=20s', '--command-timeout=20s'] }
    this.voters = [...voters]
  }

  /** Runs a command once. */
  attempt(args: readonly string[], members = this.voters): Promise<CommandResult> {
    const endpoints = members.map(({ endpoint }) => endpoint).join()
    return run(this.#etcdctl, [`--endpoints=${endpoints}`, ...args])
  }

  /** Runs a command until it is accepted, and returns its output. @throws if it fails. */
  async run(args: readonly string[], members = this.voters): Promise<string> {
    let result!: CommandResult
    await waitFor(`etcdctl ${args.join(' ')} to be accepted`, async () => {
      result = await this.attempt(args, members)
      return result.code === 0 || !NOT_YET.test(result.stderr)
    })
    if (result.code !== 0) throw new Error(`etcdctl ${args.join(' ')} failed: ${result.stderr}`)
    return result.stdout
  }

  /** Returns the columns of `member list` for each member. */
  async list(): Promise<{ id: string; name: string; isLearner: boolean }[]> {
    const lines = (await this.run(['member', 'list'])).trim().split('\n')
    return lines.map((line) => {
      const [id, , name, , , isLearner] = line.split(', ')
      return { id: id!, name: name!, isLearner: isLearner === 'true' }
    })
  }

  /** Waits until a member has published its name, and returns its id in hexadecimal. */
  async findId({ name }: ProcessMember): Promise<string> {
    let id: string | undefined
    await waitFor(`${name} in the member list`, async () => {
      id = (await this.list()).find((member) => member.name === name)?.id
      return id !== undefined
    })
    return id!
  }

  /** Adds a member, and starts it with the settings that etcdctl prints. */
  async add(member: ProcessMember, ...flags: string[]): Promise<void> {
    const { name, peerUrl } = member
    const output = await this.run(['member', 'add', name, `--peer-urls=${peerUrl}`, ...flags])
    const initialCluster = /^ETCD_INITIAL_CLUSTER="(.*)"$/m.exec(output)?.[1]
    member.start({ flags: [`--initial-cluster=${initialCluster}`] })
    await this.findId(member)
  }

  /** Removes a member through the others, and waits until its process has ended. */
  async remove(member: ProcessMember): Promise<void> {
    this.voters = this.voters.filter((voter) => voter !== member)
    await this.run(['member', 'remove', await this.findId(member)])
    await waitFor(`${member.name} to exit`, () => !member.isUp)
  }

  /** Waits until `member list` shows exactly these voters, and uses them as endpoints. */
  async waitForVoters(...voters: ProcessMember[]): Promise<void> {
    const wanted = voters
      .map(({ name }) => name)
      .sort()
      .join()
    await waitFor(`the voters ${wanted}`, async () => {
      const listed = (await this.list()).filter(({ isLearner }) => !isLearner)
      return (
        listed
          .map(({ name }) => name)
          .sort()
          .join() === wanted
      )
    })
    for (const voter of voters)
      await waitFor(
        `${voter.name} to vote`,
        async () => (await voter.status())?.isLearner === false,
      )
    this.voters = voters
  }
}
