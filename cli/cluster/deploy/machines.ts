/** Deploys members to machines with systemd or Compose, through the steps of `member.sh`. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseDocument } from 'yaml'
import { messageOf } from '../../../client/thrown-value.js'
import type { CliContext } from '../../core/cli-context.js'
import type { ClusterFolder } from '../setup/cluster-folder.js'
import { checkInterruption } from './interruption.js'
import { assertKeepsRevocations } from './member-certificates.js'
import {
  checkMember,
  checkPeers,
  digestSettings,
  listOtherFiles,
  type MemberSettings,
} from './member-settings.js'
import {
  type BackupAccess,
  type DataStep,
  formatNames,
  listFailing,
  type Platform,
  toDataArguments,
} from './platform.js'
import { parseSettings } from './settings-file.js'
import { failure, type Shell, type Streams, toCommandLine } from './shell.js'
import { confirmMajorityWithout, listNotWorking } from './working-members.js'

const AS_ROOT = '$([ "$(id -u)" = 0 ] || echo sudo)'
const READ_CRL = `${AS_ROOT} sh -c '[ ! -e "$0" ] || cat "$0"' /etc/conclave/crl.pem`
const INSTALL = `copy=$(mktemp -d) && trap 'rm -rf "$copy"' EXIT && tar -C "$copy" -xmf - && ${AS_ROOT} sh "$copy/member.sh" install status`

/** The machines of a folder. */
export class Machines implements Platform {
  readonly members: readonly MemberSettings[]
  readonly #context: CliContext
  readonly #shell: Shell
  readonly #isCompose: boolean
  /** The words that the step `status` has printed. */
  readonly #status = new Map<MemberSettings, string[]>()
  /** Members that were ready, and whose settings a restore has replaced. */
  readonly #reconfigured = new Set<MemberSettings>()

  /** Reads and checks the files of all members. @throws {CliError} */
  static async load(context: CliContext, folder: ClusterFolder, shell: Shell): Promise<Machines> {
    const { platform } = folder.info
    const members: MemberSettings[] = []
    for (const id of folder.list('members')) {
      const path = join(folder.path, 'members', id)
      const read = () => parseSettings(readFileSync(join(path, 'conclave.env'), 'utf8'), platform)
      members.push(await checkMember(id, path, read))
    }
    if (members.length === 0)
      throw failure(`${folder.path} has no members: add one with "conclave init --add"`)
    await checkPeers(members)
    return new Machines(context, shell, members, platform === 'compose')
  }

  private constructor(
    context: CliContext,
    shell: Shell,
    members: MemberSettings[],
    isCompose: boolean,
  ) {
    this.#context = context
    this.#shell = shell
    this.#isCompose = isCompose
    this.members = members
  }

  get backupProblem(): string | undefined {
    const hiding = this.members.filter((member) => this.#has(member, 'hidden-backups'))
    if (hiding.length === 0) return undefined
    return `the newest backups of ${formatNames(hiding)} are hidden below storage that was mounted later. Unmount it, and copy them there`
  }

  async deploy(signal: AbortSignal): Promise<void> {
    await this.#install(this.members, signal)
    const ready = this.members.filter((member) => this.#has(member, 'ready'))
    const others = this.members.filter((member) => !ready.includes(member))
    const failed = await listFailing(others, (one) => this.#run(one, 'configure', 'stop', 'start'))
    checkInterruption(signal)
    if (failed.length > 0)
      throw failure(
        `could not start ${formatNames(failed)}. Remove the cause, and run this command again.`,
      )
    if (others.length > 0) this.#context.print(['Waiting for the members.'])
    for (const member of others)
      await this.#run(member, 'wait', ...this.#toRecordStep(member)).catch(() => {
        checkInterruption(signal)
        throw failure(
          `${member.id} is not ready. Check its log, and that the members reach each other on port 2380. A learner needs "conclave member promote". Running members keep their settings until all are ready.`,
        )
      })
    const changed = ready.filter((member) => this.#needsRestart(member))
    for (const member of ready)
      if (!changed.includes(member))
        await this.#run(member, 'configure', ...this.#toRecordStep(member))
    // A member that is cut off would not become ready, and would lose its settings again.
    const last = changed.length > 1 ? await listNotWorking(this, changed) : []
    for (const member of [...changed.filter((one) => !last.includes(one)), ...last])
      await this.#restart(member, signal)
  }

  /** Installs files only where the installed ones cannot read the backups, as on a new machine. */
  async openBackups({ signal }: BackupAccess): Promise<Map<MemberSettings, string>> {
    const problems = new Map<MemberSettings, string>()
    for (const member of this.members) {
      const probe = toMemberCommand('status', 'data', ...toDataArguments(member, ['time']))
      try {
        const status = await this.#runOn(member, 'read the status', `${probe} 2>&1 || echo failed`)
        this.#status.set(member, status.split(/\s+/))
        if (status.endsWith('failed\n') || (await this.#hasOldVolumes(member)))
          await this.#open([member], signal)
      } catch (error) {
        checkInterruption(signal)
        problems.set(
          member,
          `${messageOf(error)} If its machine is lost for good, move its folder out of members; "conclave init --add" replaces it.`,
        )
      }
    }
    return problems
  }

  openData(signal: AbortSignal): Promise<void> {
    return this.#open(this.members, signal)
  }

  runDataStep(member: MemberSettings, step: DataStep, streams?: Streams): Promise<string> {
    const line = toMemberCommand('data', ...toDataArguments(member, step))
    return this.#runOn(member, `run the step "${step[0]}"`, line, streams)
  }

  formatStopCommand({ id }: MemberSettings): string {
    return `sudo sh /etc/conclave/member.sh stop (on ${id})`
  }

  /** Also takes back the settings with which a restore has started the members. */
  stop(members: readonly MemberSettings[]): Promise<MemberSettings[]> {
    // Compose cannot even stop a member while its file is invalid.
    return listFailing(members, (member) =>
      this.#run(member, ...(this.#reconfigured.has(member) ? ['revert'] : []), 'stop'),
    )
  }

  async start(members: readonly MemberSettings[], data: 'restored' | 'old') {
    const isRestored = data === 'restored'
    const failed = await listFailing(members, (member) => {
      if (isRestored && this.#has(member, 'ready')) this.#reconfigured.add(member)
      return this.#run(member, ...(isRestored ? ['configure'] : []), 'start')
    })
    // Waiting starts a member too, but its settings may then be the earlier ones.
    const isCurrent = (member: MemberSettings) => isRestored && !failed.includes(member)
    const notReady = await listFailing(members, (member) =>
      this.#run(member, 'wait', ...(isCurrent(member) ? this.#toRecordStep(member) : [])),
    )
    if (!isRestored || notReady.length < members.length) return notReady
    // Only the connections may have failed, while the members already accept writes.
    for (const member of members) {
      const status = await this.#runOn(member, 'read the status', toMemberCommand('status'))
      this.#status.set(member, status.split(/\s+/))
    }
    return members.filter((member) => !this.#has(member, 'ready'))
  }

  /** Whether the folder gives other volumes to a container that is not ready. */
  async #hasOldVolumes(member: MemberSettings): Promise<boolean> {
    if (!this.#isCompose || this.#has(member, 'ready')) return false
    const line = `${AS_ROOT} cat /etc/conclave/compose.yaml`
    const installed = await this.#runOn(member, 'read compose.yaml', line)
    return (
      listVolumes(installed) !==
      listVolumes(readFileSync(join(member.path, 'compose.yaml'), 'utf8'))
    )
  }

  async #open(members: readonly MemberSettings[], signal: AbortSignal): Promise<void> {
    await this.#install(members, signal)
    // Compose needs its file to run a step.
    for (const member of members)
      if (!this.#has(member, 'ready')) await this.#run(member, 'configure')
  }

  /** Goes on after a failure, so that a revocation reaches all machines that are up. */
  async #install(members: readonly MemberSettings[], signal: AbortSignal): Promise<void> {
    checkInterruption(signal)
    const lists = new Map<MemberSettings, string>()
    const failed = await listFailing(members, async (member) =>
      lists.set(member, await this.#runOn(member, 'read crl.pem', READ_CRL)),
    )
    for (const [{ path }, list] of lists) assertKeepsRevocations(path, list)
    const install = async (member: MemberSettings) => {
      checkInterruption(signal)
      // A container may have its other paths from volumes.
      for (const path of listOtherFiles(member.variables))
        if (!this.#isCompose || path.startsWith('/etc/conclave/'))
          await this.#runOn(member, `find ${path}`, `${AS_ROOT} ${toCommandLine('ls', path)}`)
      const pack = toCommandLine('tar', '-C', member.path, '-chf', '-', '.')
      const line = `${pack} | ${toCommandLine('run_on', member.id, withSync(member, INSTALL))}`
      this.#status.set(member, (await this.#shell.run('install', line)).split(/\s+/))
    }
    failed.push(...(await listFailing([...lists.keys()], install)))
    checkInterruption(signal)
    if (failed.length > 0)
      throw failure(`could not install the files of ${formatNames(failed)}. Remove the cause, and run this command again; until then, all members keep their settings. The others already use their new certificates and revocations.
Without ssh, copy the member's folder to its machine, and run "sudo sh member.sh" in it.
If a machine is lost for good, move its folder out of members; "conclave init --add" replaces it.`)
  }

  #needsRestart(member: MemberSettings): boolean {
    return !this.#has(member, this.#toRecordStep(member)[1]) || this.#has(member, 'hidden-backups')
  }

  /** Gives a ready member its settings. Only a start shows whether they suit its machine. */
  async #restart(member: MemberSettings, signal: AbortSignal): Promise<void> {
    const record = this.#toRecordStep(member)
    await confirmMajorityWithout(this, member, signal)
    this.#context.print([`Restarting ${member.id} with its new settings.`])
    const restart = ['stop', 'start', 'wait']
    try {
      await this.#run(member, 'configure', ...restart, ...record)
    } catch {
      const outcome = await this.#run(member, 'revert', ...restart).then(
        () => 'It runs with its previous settings again',
        () => 'It is not ready with its previous settings either',
      )
      throw failure(
        signal.aborted
          ? `the restart of ${member.id} was interrupted. ${outcome}.`
          : `${member.id} did not start with the settings in ${member.path}. ${outcome}. Check its log, and run this command again.`,
      )
    }
  }

  #toRecordStep(member: MemberSettings): [step: string, digest: string] {
    const file = this.#isCompose ? 'compose.yaml' : 'conclave.service'
    const text = readFileSync(join(member.path, file), 'utf8').replaceAll('\r', '')
    // A container keeps the variables with which it was created.
    const state = this.#isCompose ? member.config.initialClusterState : ''
    return ['record', digestSettings(member, text, state)]
  }

  #has(member: MemberSettings, word: string): boolean {
    return this.#status.get(member)?.includes(word) === true
  }

  async #run(member: MemberSettings, ...steps: string[]): Promise<void> {
    await this.#runOn(
      member,
      `run the step "${steps[0]}"`,
      withSync(member, toMemberCommand(...steps)),
    )
  }

  #runOn({ id }: MemberSettings, action: string, line: string, streams?: Streams) {
    return this.#shell.run(`${action} on ${id}`, toCommandLine('run_on', id, line), streams)
  }
}

/** Makes the files of a command durable, which the `member.sh` of 0.4 and 0.5 does not do. */
function withSync({ path }: MemberSettings, line: string): string {
  const syncs = /^ *sync /m.test(readFileSync(join(path, 'member.sh'), 'utf8'))
  return syncs ? line : `${line} && ${AS_ROOT} sync -f /etc/conclave /etc/conclave/..`
}

function listVolumes(composeText: string): string {
  const document = parseDocument(composeText)
  return JSON.stringify([
    document.getIn(['services', 'conclave', 'volumes']),
    document.get('volumes'),
  ])
}

function toMemberCommand(...words: string[]): string {
  return `${AS_ROOT} sh /etc/conclave/member.sh ${toCommandLine(...words)}`
}
