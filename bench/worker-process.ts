/**
 * A worker process of a benchmark, whose CPU time and memory are measured separately. It handles
 * one request at a time over the IPC channel.
 */

import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'

interface WorkerRequest {
  readonly name: string
  readonly argument: unknown
}

type WorkerResponse = { readonly value: unknown } | { readonly error: string }

/** Request handlers by name. */
export type Handlers = Readonly<Record<string, (argument: never) => unknown>>

/** A worker process, as seen by its parent. */
export class WorkerProcess {
  readonly #child: ChildProcess

  /** Starts a module from this directory. */
  constructor(module: string) {
    const path = fileURLToPath(new URL(module, import.meta.url))
    this.#child = fork(path, {
      execArgv: ['--expose-gc'],
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
  }

  get pid(): number {
    return this.#child.pid!
  }

  /** Sends a request. The worker is killed on a timeout. @throws the worker's error. */
  async request<T>(name: string, argument: unknown, timeoutMs: number): Promise<T> {
    const child = this.#child
    const request: WorkerRequest = { name, argument }
    const response = await new Promise<WorkerResponse>((resolve) => {
      const settle = (result: WorkerResponse) => {
        clearTimeout(timer)
        child.off('message', settle)
        child.off('exit', onExit)
        resolve(result)
      }
      const onExit = () => settle({ error: `the worker exited during "${name}"` })
      const timer = setTimeout(() => {
        child.kill('SIGKILL')
        settle({ error: `no response to "${name}" within ${timeoutMs} ms` })
      }, timeoutMs)
      child.on('message', settle)
      child.once('exit', onExit)
      if (child.connected) child.send(request)
      else onExit()
    })
    if ('error' in response) throw new Error(response.error)
    return response.value as T
  }

  /** Kills the process. */
  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const ended = new Promise((resolve) => this.#child.once('exit', resolve))
    this.#child.kill('SIGKILL')
    await ended
  }
}

/** Handles requests from the parent process, and exits when the parent does. */
export function serveParent(handlers: Handlers): void {
  process.on('message', ({ name, argument }: WorkerRequest) => {
    const handler = handlers[name] as ((argument: unknown) => unknown) | undefined
    Promise.resolve()
      .then(() => {
        if (handler === undefined) throw new Error(`Unknown request "${name}"`)
        return handler(argument)
      })
      .then((value) => reply({ value: value ?? null }))
      .catch((error: Error) => reply({ error: error.stack ?? error.message }))
  })
  process.once('disconnect', () => process.exit(0))
}

function reply(response: WorkerResponse): void {
  process.send?.(response)
}
