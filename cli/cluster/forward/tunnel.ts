/** One run of `kubectl port-forward`, which ends with this process even after SIGKILL. */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { connect, type Socket } from 'node:net'
import { resolve } from 'node:path'
import { inheritNohup } from '../../core/nohup.js'
import { LOAD_PLATFORM } from '../deploy/shell.js'

/** Time in which kubectl must listen, in milliseconds. */
const START_MS_MAX = 20_000
/** kubectl does not notice a lost node, so it is stopped if a new connection stays silent this long. */
const SILENCE_MS_MAX = 10_000
/** A daemon that `kube` has started, such as that of ssh, can keep the output open for longer. */
const CLOSE_MS_MAX = 2_000
const OUTPUT_LENGTH_MAX = 2_000

/** The end of its input kills the script's process group, with whatever `kube` has started. */
const SCRIPT = `exec 3<&0 </dev/null
{ trap '' TERM; read -r _ <&3 || kill -s TERM 0; sleep 1; kill -s KILL 0; } >/dev/null 2>&1 &
folder=$1; shift; ${LOAD_PLATFORM}
kube "$@"`

/** A pod, and the folder whose `platform.sh` reaches it. */
export interface TunnelTarget {
  readonly folder: string
  readonly namespace: string
  readonly pod: string
  readonly env: NodeJS.ProcessEnv
}

/** A kubectl that forwards a port of its choice to the client port of a pod. */
export class Tunnel {
  /** Resolves with kubectl's port, or with undefined if it has ended without one. */
  readonly started: Promise<number | undefined>
  /** Resolves when kubectl is gone. */
  readonly ended: Promise<void>
  readonly #shell: ChildProcessWithoutNullStreams
  #errors = ''
  #timer: NodeJS.Timeout | undefined

  constructor({ folder, namespace, pod, env }: TunnelTarget) {
    const words = ['--namespace', namespace, 'port-forward', '--address=127.0.0.1', pod, ':2379']
    // Outside the terminal's process group, it lets a command release its locks after Ctrl-C.
    const options = { env, detached: true, windowsHide: true }
    const shell = spawn(
      ...inheritNohup(['sh', '-ec', SCRIPT, 'sh', resolve(folder), ...words]),
      options,
    )
    this.#shell = shell
    const record = (text: string) => {
      this.#errors = (this.#errors + text).slice(-OUTPUT_LENGTH_MAX)
    }
    shell.on('error', ({ message }) => record(message))
    shell.on('exit', () => {
      this.stop()
      setTimeout(() => {
        for (const stream of shell.stdio) stream?.destroy()
      }, CLOSE_MS_MAX).unref()
    })
    shell.stdin.on('error', () => {})
    shell.stderr.setEncoding('utf8').on('data', record)
    this.ended = new Promise((done) => shell.once('close', () => done()))
    this.started = new Promise((done) => {
      let output = ''
      const read = (text: string) => {
        output = (output + text).slice(-OUTPUT_LENGTH_MAX)
        const port = /^Forwarding from 127\.0\.0\.1:(\d+) /m.exec(output)?.[1]
        if (port === undefined) return
        shell.stdout.off('data', read).resume()
        this.#clearTimer()
        done(Number(port))
      }
      shell.stdout.setEncoding('utf8').on('data', read)
      void this.ended.then(() => done(undefined))
    })
    this.#stopAfter(START_MS_MAX)
  }

  /** Whether kubectl has ended, or is about to. */
  get isStopped(): boolean {
    return this.#shell.stdin.destroyed
  }

  /** Why it does not forward, in kubectl's words if there are any. */
  get problem(): string {
    return this.#errors.trim() || 'kubectl has not opened a port'
  }

  /** Joins a client's connection with a new one to the pod, or resets it. */
  async carry(client: Socket): Promise<void> {
    const port = await this.started
    if (client.destroyed) return
    if (port === undefined || this.isStopped) return void client.resetAndDestroy()
    const pod = connect({ host: '127.0.0.1', port, noDelay: true })
    pod.on('error', () => client.destroy()).on('data', () => this.#clearTimer())
    client.once('data', () => this.#stopAfter(SILENCE_MS_MAX))
    // At an error of one connection, kubectl ends them all. So the last bytes are still read.
    client.on('close', () => pod.unpipe(client).resume().end())
    client.pipe(pod).pipe(client)
  }

  /** Ends kubectl and its connections. Idempotent. */
  stop(): void {
    this.#clearTimer()
    this.#shell.stdin.destroy()
  }

  #stopAfter(ms: number): void {
    this.#timer ??= setTimeout(() => this.stop(), ms).unref()
  }

  #clearTimer(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }
}
